//! Measures the fabric's overhead and the accuracy of its link conditions.
//!
//! Latency and throughput on each backend are compared with plain loopback in the same run.
//! Absolute numbers depend on the machine; the ratios show the overhead. The benchmark then checks
//! how closely links match the requested conditions. Run with `cargo bench --bench fabric`.

#[cfg(target_os = "linux")]
fn main() {
    linux::main();
}

#[cfg(not(target_os = "linux"))]
fn main() {
    eprintln!("skipped: the fabric requires Linux namespaces");
}

#[cfg(target_os = "linux")]
mod linux {
    use std::io::{Read, Write};
    use std::net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket};
    use std::os::fd::BorrowedFd;
    use std::path::{Path, PathBuf};
    use std::time::{Duration, Instant};

    use faultbench::host::fabric::{Backend, Fabric, FabricChoice};
    use faultbench::host::sandbox;
    use faultbench::link::Link;
    use faultbench::link::conditions::Conditions;
    use faultbench::node::NodeId;
    use nix::sched::{CloneFlags, setns};

    const SEED: u64 = 7;
    const ROUND_TRIPS: usize = 5_000;
    const STREAM: Duration = Duration::from_secs(2);
    const CHUNK_BYTES: usize = 128 << 10;
    const BUILDS: usize = 20;
    /// The pause before building the next fabric. The kernel destroys old namespaces in the
    /// background, and the locks it holds would distort the measurement.
    const CLEAN_UP: Duration = Duration::from_millis(100);
    const PARTITIONS: usize = 1_000;
    const DATAGRAMS: usize = 50;
    /// The largest datagram that fits in one packet.
    const FULL_BYTES: usize = 1472;
    /// If nothing arrives for this long, we assume that no datagrams are still in flight.
    const SILENCE: Duration = Duration::from_millis(500);
    const LINK: Link = Link {
        from: NodeId(0),
        to: NodeId(1),
    };

    struct Measured {
        round_trip: Duration,
        gbit_per_s: f64,
        datagrams_per_s: f64,
    }

    pub fn main() {
        // Exit early under `cargo test --benches`, which does not pass `--bench`.
        if !std::env::args().any(|arg| arg == "--bench") {
            println!("skipped: run by `cargo bench`");
            return;
        }
        if let Err(error) = sandbox::enter(sandbox::Options::default()) {
            eprintln!("skipped: {error}");
            return;
        }
        let loopback = measure_loopback();
        print("loopback", &loopback, &loopback);
        for backend in [Backend::Tun, Backend::PacketSocket, Backend::Kernel] {
            if backend == Backend::Tun && FabricChoice::of_host().backend != Backend::Tun {
                println!("{backend}: skipped, {}", FabricChoice::of_host().why);
                continue;
            }
            print(&backend.to_string(), &measure(backend), &loopback);
            println!(
                "{backend:>14}: built for 5 nodes in {:?} (median)",
                build_time(backend)
            );
            partition_times(backend);
            if backend == Backend::Kernel {
                continue;
            }
            for conditions in ["none", "loss=1%"] {
                println!(
                    "{backend:>14}: forwarding takes {:?} of CPU per packet under {conditions}",
                    cpu_per_packet(backend, conditions)
                );
            }
        }
        accuracy(FabricChoice::of_host().backend);
        accuracy(Backend::Kernel);
    }

    fn print(name: &str, measured: &Measured, loopback: &Measured) {
        let longer = measured.round_trip.as_secs_f64() / loopback.round_trip.as_secs_f64();
        let slower = loopback.gbit_per_s / measured.gbit_per_s;
        println!(
            "{name:>14}: round trip {:?} ({longer:.2}x), TCP {:.2} Gbit/s (1/{slower:.1}), \
             {:.0} datagrams/s",
            measured.round_trip, measured.gbit_per_s, measured.datagrams_per_s
        );
    }

    fn measure_loopback() -> Measured {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let address = listener.local_addr().unwrap();
        let udp = || UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let connect = || TcpStream::connect(address).unwrap();
        measure_between(&listener, &connect, &connected(udp(), udp()))
    }

    fn measure(backend: Backend) -> Measured {
        let fabric = Fabric::build_on(2, SEED, FabricChoice::wanted(backend)).unwrap();
        let address = SocketAddr::from((fabric.address(LINK.to), 7000));
        let bind = || TcpListener::bind(address).unwrap();
        let listener = within(fabric.namespace(LINK.to), bind);
        let connect = || TcpStream::connect(address).unwrap();
        measure_between(
            &listener,
            &|| within(fabric.namespace(LINK.from), connect),
            &datagram_sockets(&fabric),
        )
    }

    /// A sender and a receiver.
    type Datagrams = (UdpSocket, UdpSocket);

    fn connected(sender: UdpSocket, receiver: UdpSocket) -> Datagrams {
        sender.connect(receiver.local_addr().unwrap()).unwrap();
        receiver.set_read_timeout(Some(SILENCE)).unwrap();
        (sender, receiver)
    }

    fn datagram_sockets(fabric: &Fabric) -> Datagrams {
        let [sender, receiver] = [LINK.from, LINK.to].map(|node| {
            let bind = || UdpSocket::bind((fabric.address(node), 0)).unwrap();
            within(fabric.namespace(node), bind)
        });
        connected(sender, receiver)
    }

    fn within<T: Send>(namespace: Option<BorrowedFd<'_>>, job: impl FnOnce() -> T + Send) -> T {
        std::thread::scope(|scope| {
            let thread = scope.spawn(|| {
                setns(namespace.unwrap(), CloneFlags::CLONE_NEWNET).unwrap();
                job()
            });
            thread.join().unwrap()
        })
    }

    fn measure_between(
        listener: &TcpListener,
        connect: &dyn Fn() -> TcpStream,
        datagrams: &Datagrams,
    ) -> Measured {
        let pair = || {
            let client = connect();
            let (server, _) = listener.accept().unwrap();
            client.set_nodelay(true).unwrap();
            server.set_nodelay(true).unwrap();
            (client, server)
        };
        Measured {
            round_trip: round_trip(pair()),
            gbit_per_s: throughput(pair()),
            datagrams_per_s: flood(datagrams, &[0; 64]).arrived as f64 / STREAM.as_secs_f64(),
        }
    }

    fn round_trip((mut client, mut server): (TcpStream, TcpStream)) -> Duration {
        std::thread::scope(|scope| {
            scope.spawn(move || {
                let mut byte = [0];
                while server.read_exact(&mut byte).is_ok() {
                    server.write_all(&byte).unwrap();
                }
            });
            let mut byte = [0];
            let mut times: Vec<Duration> = (0..ROUND_TRIPS)
                .map(|_| {
                    let start = Instant::now();
                    client.write_all(&byte).unwrap();
                    client.read_exact(&mut byte).unwrap();
                    start.elapsed()
                })
                .collect();
            drop(client);
            median(&mut times)
        })
    }

    fn throughput((mut client, mut server): (TcpStream, TcpStream)) -> f64 {
        std::thread::scope(|scope| {
            let reader = scope.spawn(move || {
                let (mut chunk, mut bytes) = (vec![0; CHUNK_BYTES], 0);
                loop {
                    match server.read(&mut chunk).unwrap() {
                        0 => return bytes,
                        read => bytes += read,
                    }
                }
            });
            let (start, chunk) = (Instant::now(), vec![0; CHUNK_BYTES]);
            while start.elapsed() < STREAM {
                client.write_all(&chunk).unwrap();
            }
            drop(client);
            let bytes = reader.join().unwrap();
            bytes as f64 * 8.0 / start.elapsed().as_secs_f64() / 1e9
        })
    }

    /// The number of datagrams received, and the time from the first to the last.
    struct Flood {
        arrived: usize,
        took: Duration,
    }

    /// Sends datagrams as fast as possible for `STREAM`.
    fn flood((sender, receiver): &Datagrams, datagram: &[u8]) -> Flood {
        std::thread::scope(|scope| {
            let reader = scope.spawn(|| {
                let mut buffer = [0; 2048];
                receiver.recv(&mut buffer).unwrap();
                let (first, mut last) = (Instant::now(), Instant::now());
                let mut arrived = 0;
                while receiver.recv(&mut buffer).is_ok() {
                    last = Instant::now();
                    arrived += 1;
                }
                let took = last - first;
                Flood { arrived, took }
            });
            let start = Instant::now();
            while start.elapsed() < STREAM {
                // Sends are expected to fail when a queue is full.
                let _ = sender.send(datagram);
            }
            reader.join().unwrap()
        })
    }

    fn build_time(backend: Backend) -> Duration {
        let mut times: Vec<Duration> = (0..BUILDS)
            .map(|_| {
                let start = Instant::now();
                let fabric = Fabric::build_on(5, SEED, FabricChoice::wanted(backend)).unwrap();
                let built = start.elapsed();
                drop(fabric);
                std::thread::sleep(CLEAN_UP);
                built
            })
            .collect();
        median(&mut times)
    }

    /// The forwarding thread's CPU time per packet. CPU time does not depend on machine load.
    fn cpu_per_packet(backend: Backend, conditions: &str) -> Duration {
        let fabric = Fabric::build_on(2, SEED, FabricChoice::wanted(backend)).unwrap();
        fabric
            .impose(&[LINK], &conditions.parse().unwrap())
            .unwrap();
        flood(&datagram_sockets(&fabric), &[0; 64]);
        forwarding_cpu() / fabric.counters(LINK).packets as u32
    }

    /// CPU time of the forwarding thread since the fabric was built.
    fn forwarding_cpu() -> Duration {
        let tasks = std::fs::read_dir("/proc/self/task").unwrap();
        let read = |task: &Path, name: &str| std::fs::read_to_string(task.join(name)).unwrap();
        let forwards = |task: &PathBuf| read(task, "comm").trim() == "fabric";
        let task = tasks.map(|task| task.unwrap().path()).find(forwards);
        // The first field of `schedstat` is the thread's CPU time.
        let times = read(&task.unwrap(), "schedstat");
        Duration::from_nanos(times.split(' ').next().unwrap().parse().unwrap())
    }

    /// Measures how long it takes to inject and heal a two-way partition of five nodes.
    fn partition_times(backend: Backend) {
        let fabric = Fabric::build_on(5, SEED, FabricChoice::wanted(backend)).unwrap();
        let (few, many) = ([0, 1], [2, 3, 4]);
        let across = few.iter().flat_map(|a| many.iter().map(move |b| (*a, *b)));
        let links: Vec<Link> = across
            .flat_map(|(a, b)| [(a, b), (b, a)])
            .map(|(from, to)| Link {
                from: NodeId(from),
                to: NodeId(to),
            })
            .collect();
        let times = (0..PARTITIONS).map(|_| {
            let start = Instant::now();
            let imposed = fabric.impose(&links, &Conditions::cut()).unwrap();
            let cut = start.elapsed();
            fabric.lift(imposed);
            (cut, start.elapsed() - cut)
        });
        let (mut cut, mut healed): (Vec<_>, Vec<_>) = times.unzip();
        println!(
            "{backend:>14}: partition of 5 nodes injected in {:?}, healed in {:?} (medians), {:?} \
             and {:?} at most",
            median(&mut cut),
            median(&mut healed),
            cut[PARTITIONS - 1],
            healed[PARTITIONS - 1],
        );
    }

    /// Measures how closely a link matches the requested conditions.
    fn accuracy(backend: Backend) {
        let fabric = Fabric::build_on(2, SEED, FabricChoice::wanted(backend)).unwrap();
        let sockets = datagram_sockets(&fabric);
        let idle = one_way(&sockets);
        println!("{backend}, one way without conditions: {idle:?} (median)");
        for text in ["loss=10%", "loss=1%x5"] {
            let imposed = fabric.impose(&[LINK], &text.parse().unwrap()).unwrap();
            let before = fabric.counters(LINK);
            flood(&sockets, &[0; 64]);
            let delta = fabric.counters(LINK).since(&before);
            let percent = 100.0 * delta.lost_packets as f64 / delta.packets as f64;
            println!("{text}: {percent:.2}% of {} packets", delta.packets);
            fabric.lift(imposed);
        }
        for text in ["delay=2ms", "delay=10ms", "delay=50ms", "delay=100ms"] {
            if backend.lacks().conditions.contains(&"delay") {
                break;
            }
            let imposed = fabric.impose(&[LINK], &text.parse().unwrap()).unwrap();
            let before = fabric.counters(LINK);
            let took = one_way(&sockets);
            let delta = fabric.counters(LINK).since(&before);
            let forwarded = Duration::from_micros(delta.mean_delay_us());
            println!("{text}: one way {took:?} (median), forwarded after {forwarded:?} (mean)");
            fabric.lift(imposed);
        }
        for text in ["rate=1mbit", "rate=10mbit", "rate=100mbit"] {
            let imposed = fabric.impose(&[LINK], &text.parse().unwrap()).unwrap();
            let before = fabric.counters(LINK);
            let took = flood(&sockets, &[0; FULL_BYTES]).took;
            // Count packets at the link, because a busy receiver drops some after they arrive.
            let delta = fabric.counters(LINK).since(&before);
            let passed = delta.delayed_packets + delta.busy_packets;
            // Include the IP and UDP headers.
            let bits = (passed as usize * (FULL_BYTES + 28) * 8) as f64;
            println!("{text}: {:.3} Mbit/s", bits / took.as_secs_f64() / 1e6);
            fabric.lift(imposed);
        }
    }

    /// The median time from sending a datagram to receiving it.
    fn one_way((sender, receiver): &Datagrams) -> Duration {
        let mut times: Vec<Duration> = (0..DATAGRAMS)
            .map(|_| {
                let start = Instant::now();
                sender.send(&[0; 64]).unwrap();
                receiver.recv(&mut [0; 64]).unwrap();
                start.elapsed()
            })
            .collect();
        median(&mut times)
    }

    fn median(times: &mut [Duration]) -> Duration {
        times.sort();
        times[times.len() / 2]
    }
}
