// SPDX-License-Identifier: GPL-2.0
/* Saves traps. Each costs the host two context switches and a signal, which is most of a run. */

#include <linux/file.h>
#include <linux/if_arp.h>
#include <linux/if_tun.h>
#include <linux/ip.h>
#include <linux/mm.h>
#include <linux/netdevice.h>
#include <linux/sched/stat.h>
#include <net/sock.h>
#include <faultbench.h>

/* The nodes of the largest fabric, and the clients. */
#define PORTS_MAX 65
/* The pages that are allocated at once for a program that fills its memory in order. */
#define PAGES_AHEAD 32
/* A sleep up to this long is taken for polling, and may last until the second limit. */
#define POLL_NS_MAX 100000
#define POLL_DELAY_NS_MAX 1000000

static struct port {
	struct net *net;
	int interface;
	__be32 address;
	bool reaches[PORTS_MAX];
} ports[PORTS_MAX];
static int port_count;

long faultbench_add_port(unsigned int fd, unsigned int address)
{
	CLASS(fd, tun)(fd);
	struct socket *socket = fd_empty(tun) ? ERR_PTR(-EBADF) : tun_get_socket(fd_file(tun));
	struct port *port = ports + port_count;
	struct net_device *device;

	if (IS_ERR(socket) || port_count == PORTS_MAX)
		return -EINVAL;
	port->net = get_net(sock_net(socket->sk));
	port->address = htonl(address);
	guard(rcu)();
	for_each_netdev_rcu(port->net, device)
		if (device->type == ARPHRD_NONE)
			port->interface = device->ifindex;
	port_count++;
	return 0;
}

long faultbench_open_shortcut(unsigned int from, unsigned int to)
{
	if (from >= port_count || to >= port_count)
		return -EINVAL;
	ports[from].reaches[to] = true;
	return 0;
}

void faultbench_close_shortcuts(void)
{
	for (int from = 0; from < port_count; from++)
		memset(ports[from].reaches, 0, sizeof(ports[from].reaches));
}

static int port_at(__be32 address)
{
	int port = port_count - 1;

	while (port >= 0 && ports[port].address != address)
		port--;
	return port;
}

int faultbench_take_shortcut(struct sk_buff *packet)
{
	struct net_device *device;
	int from, to;

	if (packet->protocol != htons(ETH_P_IP) || !pskb_may_pull(packet, sizeof(struct iphdr)))
		return 0;
	from = port_at(ip_hdr(packet)->saddr);
	to = port_at(ip_hdr(packet)->daddr);
	if (from < 0 || to < 0 || !ports[from].reaches[to] || dev_net(packet->dev) != ports[from].net ||
	    packet->dev->ifindex != ports[from].interface)
		return 0;
	device = dev_get_by_index_rcu(ports[to].net, ports[to].interface);
	if (!device || !(device->flags & IFF_UP))
		return 0;
	skb_scrub_packet(packet, true);
	skb_reset_mac_header(packet);
	packet->dev = device;
	netif_rx(packet);
	return 1;
}

static bool is_mapped(unsigned long address)
{
	pte_t *pte = virt_to_pte(current->mm, address);

	return pte && !pte_none(*pte);
}

void faultbench_fault_ahead(struct vm_area_struct *area, unsigned long address)
{
	if (!vma_is_anonymous(area) || !(area->vm_flags & VM_WRITE) || !is_mapped(address - PAGE_SIZE))
		return;
	/* A page that has only been read is the shared zero page, and would soon fault again. */
	if (is_zero_pfn(pte_pfn(*virt_to_pte(current->mm, address))))
		handle_mm_fault(area, address, FAULT_FLAG_WRITE, NULL);
	for (int pages = 1; pages < PAGES_AHEAD; pages++) {
		address += PAGE_SIZE;
		/* Without FAULT_FLAG_ALLOW_RETRY, the caller keeps its lock. */
		if (address >= area->vm_end || is_mapped(address) ||
		    handle_mm_fault(area, address, FAULT_FLAG_WRITE, NULL) & VM_FAULT_ERROR)
			return;
	}
}

void faultbench_after_sleep(long long ns)
{
	for (ktime_t waited = 0; ns <= POLL_NS_MAX && waited < POLL_DELAY_NS_MAX; waited += ns) {
		ktime_t again = ns = max(ns, 10000LL);

		if (single_task_running() || signal_pending(current))
			return;
		set_current_state(TASK_INTERRUPTIBLE);
		schedule_hrtimeout(&again, HRTIMER_MODE_REL);
	}
}
