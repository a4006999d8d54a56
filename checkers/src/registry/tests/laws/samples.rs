//! A few calls of each model, from which the laws make their histories.
//!
//! A call is `FUNCTION ARGUMENT`, and ` => ANSWER` unless the answer repeats the argument. `A`, `B`
//! and `C` stand for values that mean nothing to the model.

pub struct Sample {
    pub models: &'static [&'static str],
    /// The first update. Empty if the model has none.
    pub write: &'static str,
    /// Each shows that update, and is right directly after it.
    pub answers: &'static [&'static str],
    /// These are right after it, one after the other.
    pub rest: &'static [&'static str],
}

const fn sample(
    models: &'static [&'static str],
    write: &'static str,
    answers: &'static [&'static str],
    rest: &'static [&'static str],
) -> Sample {
    Sample {
        models,
        write,
        answers,
        rest,
    }
}

#[rustfmt::skip]
pub const SAMPLES: &[Sample] = &[
    sample(&["register"], "write A", &["read nil => A", "get-and-set B => A"],
        &["read nil => A", "write B", "read nil => B", "write C", "read nil => C"]),
    sample(&["cas-register"], "write A", &["read nil => A", "cas [A B]", "get-and-set B => A"],
        &["read nil => A", "cas [A B]", "read nil => B", "write C", "read nil => C"]),
    sample(&["versioned-register", "counting-register"], "write [nil A] => [1 A]",
        &["read nil => [1 A]", "read nil => [nil A]", "cas [nil [A B]] => [nil [A B]]"],
        &["read nil => [1 A]", "cas [nil [A B]] => [2 [A B]]", "read nil => [2 B]"]),
    sample(&["multi-register"], "txn [[:write 1 A]]", &["txn [[:read 1 nil]] => [[:read 1 A]]"],
        &["txn [[:read 1 nil] [:write 2 B]] => [[:read 1 A] [:write 2 B]]", "txn [[:write 1 C]]",
          "txn [[:read 1 nil] [:read 2 nil]] => [[:read 1 C] [:read 2 B]]"]),
    sample(&["kv"], r#"put "a""#,
        &[r#"get nil => "a""#, r#"cas ["a" "b"]"#, r#"get-and-set "b" => "a""#,
          r#"get-and-append "b" => "a""#, r#"append-and-get "b" => "ab""#],
        &[r#"append "c""#, r#"get nil => "ac""#, r#"overwrite "d""#, "delete nil",
          r#"get nil => """#, "increment 4", "decrement 1", "add-and-get 2 => 5",
          "get-and-add 2 => 5"]),
    sample(&["expiring-kv"], "write A",
        &["read nil => A", "cas [A B]", r#"scan ["" "z"] => [["" A]]"#],
        &["delete nil", "put-if-absent B", "put-with-ttl [C 9]", "read nil => C"]),
    sample(&["counter"], "add 2", &["read nil => 2", "add-and-get 1 => 3", "get-and-add 1 => 2"],
        &["read nil => 2", "increment 4", "read nil => 6", "decrement 1", "read nil => 5"]),
    sample(&["counter-bounds"], "add 2", &["read nil => 2"], &["add 4", "read nil => 6"]),
    sample(&["linearizable-set"], "add A",
        &["read nil => #{A}", "contains A => [A true]", "contains A => true",
          "remove A => [A true]", "add A => [A false]"],
        &["read nil => #{A}", "add B", "read nil => #{A B}", "add C", "read nil => #{A B C}"]),
    sample(&["set"], "add A", &["read nil => #{A}"],
        &["read nil => #{A}", "add B", "read nil => #{A B}", "add C", "read nil => #{A B C}"]),
    sample(&["set"], "broadcast A", &["read nil => [A]"], &["broadcast B", "read nil => [B A]"]),
    sample(&["queue", "unordered-queue", "total-queue"], "enqueue A",
        &["dequeue nil => A", "drain nil => [A]"],
        &["enqueue B", "dequeue nil => A", "enqueue C", "drain nil => [B C]"]),
    sample(&["stack"], "push A", &["pop nil => A"],
        &["push B", "pop nil => B", "push C", "pop nil => C", "pop nil => A"]),
    sample(&["priority-queue"], "insert 2", &["delete-min nil => 2"],
        &["insert 0", "delete-min nil => 0", "insert 5", "delete-min nil => 2"]),
    sample(&["log"], "append A", &["read nil => [A]", "get 0 => [0 A]"],
        &["read nil => [A]", "append B", "read nil => [A B]", "append C", "read nil => [A B C]"]),
    sample(&["mutex", "owner-mutex", "reentrant-mutex", "semaphore"], "acquire 1", &[],
        &["release 1", "acquire 1", "release 1"]),
    sample(&["fenced-lock", "lock-safety"], "acquire nil => 1", &[],
        &["release nil", "acquire nil => 2", "release nil"]),
    sample(&["list-append"], "txn [[:append 1 A]]",
        &["txn [[:r 1 nil]] => [[:r 1 [A]]]",
          "txn [[:append 1 B] [:r 1 nil]] => [[:append 1 B] [:r 1 [A B]]]"],
        &["txn [[:r 2 nil] [:r 1 nil] [:append 2 B]] => [[:r 2 nil] [:r 1 [A]] [:append 2 B]]",
          "txn [[:append 1 C]]", "txn [[:r 1 nil] [:r 2 nil]] => [[:r 1 [A C]] [:r 2 [B]]]"]),
    sample(&["set-add"], "txn [[:add 1 A]]", &["txn [[:r 1 nil]] => [[:r 1 #{A}]]"],
        &["txn [[:r 2 nil] [:r 1 nil] [:add 2 B]] => [[:r 2 nil] [:r 1 #{A}] [:add 2 B]]",
          "txn [[:add 1 C]]", "txn [[:r 1 nil] [:r 2 nil]] => [[:r 1 #{A C}] [:r 2 #{B}]]"]),
    sample(&["rw-register"], "txn [[:w 1 A]]", &["txn [[:r 1 nil]] => [[:r 1 A]]"],
        &["txn [[:r 2 nil] [:r 1 nil] [:w 2 B]] => [[:r 2 nil] [:r 1 A] [:w 2 B]]",
          "txn [[:w 1 C]]", "txn [[:r 1 nil] [:r 2 nil]] => [[:r 1 C] [:r 2 B]]"]),
    sample(&["rw-range"], "txn [[:w 1 A]]",
        &["txn [[:r 1 nil]] => [[:r 1 A]]", "txn [[:scan [0 9] nil]] => [[:scan [0 9] [[1 A]]]]",
          "txn [[:scan [0 9] nil]] => [[:scan [0 9] {1 A}]]"],
        &["txn [[:r 1 nil] [:w 2 B]] => [[:r 1 A] [:w 2 B]]", "txn [[:delete 1] [:w 3 C]]",
          "txn [[:scan [0 9] nil]] => [[:scan [0 9] [[2 B] [3 C]]]]"]),
    sample(&["counter-inc"], "txn [[:inc 1 2]]", &["txn [[:r 1 nil]] => [[:r 1 2]]"],
        &["txn [[:r 1 nil] [:inc 2 1]] => [[:r 1 2] [:inc 2 1]]", "txn [[:inc 1 4]]",
          "txn [[:r 1 nil] [:r 2 nil]] => [[:r 1 6] [:r 2 1]]"]),
    sample(&["payments"], "pay 10", &["read nil => 10"], &["pay 1", "read nil => 11"]),
    sample(&["storage", "buffered-storage"], "batch [[1 A]]",
        &["get/1 nil => A", "scan [0 9] => [[1 A]]"],
        &["flush nil", "batch [[1 B] [2 C]]", "maintain nil", "reopen nil",
          "scan [0 9] => [[1 B] [2 C]]"]),
    sample(&["long-fork"], "write [[:w 1 A]]",
        &["read [[:r 1 nil] [:r 2 nil]] => [[:r 1 A] [:r 2 nil]]"],
        &["txn [[:w 2 B]]", "read [[:r 1 nil] [:r 2 nil]] => [[:r 1 A] [:r 2 B]]"]),
    sample(&["comments"], "write A", &["read nil => [A]"], &["insert B", "read nil => [A B]"]),
    sample(&["dirty-reads"], "write A", &["read nil => [A A]"], &["write B", "read nil => [B B]"]),
    sample(&["kafka"], "send [[:send 1 A]] => [[:send 1 [0 A]]]",
        &["poll [[:poll]] => [[:poll {1 [[0 A]]}]]", "txn [[:poll]] => [[:poll {1 [[0 A]]}]]"],
        &["subscribe [1]", "assign [1]", "send [[:send 1 B]] => [[:send 1 [1 B]]]",
          "poll [[:poll]] => [[:poll {1 [[0 A] [1 B]]}]]"]),
    sample(&["watch"], "write A => [A 1]", &["watch nil => [[1 A]]", "rewind nil => [[1 A]]"],
        &["write B => [B 2]", "delete nil => 3", "revision nil => 3",
          "watch nil => [[1 A] [2 B] [3 nil]]"]),
    sample(&["etcd"], r#"etcd/txn [[] [[:put "k" A 0]] []] => [2 false [0]]"#,
        &[r#"etcd/range [[:range "k" "" 0] 0] => [2 false [[1 ["k" A 2]]]]"#],
        &[r#"etcd/txn [[] [[:put "k" B 0]] []] => [3 false [0]]"#, "etcd/compact 2 => [3]",
          "etcd/lease-grant 7 => [3]", "etcd/lease-revoke 7 => [3]", "etcd/defragment nil => [3]",
          r#"etcd/range [[:range "k" "" 0] 0] => [3 false [[1 ["k" B 3]]]]"#]),
    sample(&["bank"], "transfer {:from 0 :to 1 :amount 2}", &[],
        &["read nil => {0 3, 1 7}", "transfer {:from 1 :to 0 :amount 1}", "read nil => {0 4, 1 6}"]),
    sample(&["monotonic"], "inc nil => 1", &[], &["read nil => 1", "inc nil => 2", "read nil => 2"]),
    sample(&["sequential-keys"], "write 1", &[], &[r#"read 1 => [1 ["1_1" "1_0"]]"#]),
    sample(&["g2"], "insert 1", &[], &["insert 2"]),
    sample(&["breaker"], "write 1", &[], &["breaker nil => {:rest_ms 1000 :states [[:closed 0]]}"]),
    sample(&["echo"], "", &[], &["echo A", "echo B"]),
    sample(&["unique-ids"], "", &[], &["generate nil => A", "generate nil => B"]),
    sample(&["leader-per-term"], "", &[], &["inspect nil => [A 1]", "inspect nil => [B 2]"]),
    sample(&["log-agreement"], "", &[], &["read nil => [A]", "read nil => [A B]"]),
];

/// A model that needs this before any other call.
pub fn opening(model: &str) -> Option<&'static str> {
    (model == "bank").then_some("open {:accounts 2 :balance 5}")
}

/// An update that succeeds on a store to which nothing was written, and leaves it as it is.
pub fn idle_update(model: &str) -> Option<&'static str> {
    Some(match model {
        "counter" | "counter-bounds" => "add 0",
        "counter-inc" => "txn [[:inc 1 0]]",
        "bank" => "transfer {:from 0 :to 1 :amount 0}",
        "kv" | "expiring-kv" => "delete nil",
        "linearizable-set" => "remove A",
        "rw-range" => "txn [[:delete 1]]",
        "etcd" => r#"etcd/txn [[] [[:delete "k"]] []] => [1 false [0]]"#,
        _ => return None,
    })
}

/// Another checker of the same calls, which promises less.
pub fn weaker_checker(model: &str) -> Option<&'static str> {
    Some(match model {
        "queue" => "unordered-queue",
        "unordered-queue" => "total-queue",
        "counting-register" => "versioned-register",
        "storage" => "buffered-storage",
        _ => return None,
    })
}
