//! Tests of round trips and parse errors.

use proptest::option::of;
use proptest::prelude::*;

use super::super::units::Share;
use super::*;

fn share() -> impl Strategy<Value = Share> {
    (1_u32..=1_000_000).prop_map(|ppm| Share { ppm })
}

fn delay_of_any_kind() -> impl Strategy<Value = Delay> {
    let jitter = (0..=DELAY_US_MAX).prop_flat_map(|mean| (Just(mean), 0..=mean));
    (jitter, 0..DISTRIBUTIONS.len()).prop_map(|((mean_us, jitter_us), kind)| Delay {
        mean_us,
        jitter_us,
        // Without jitter, the distribution is not printed.
        distribution: DISTRIBUTIONS[if jitter_us == 0 { 0 } else { kind }].1,
    })
}

fn conditions() -> impl Strategy<Value = Conditions> {
    let loss = (share(), 1_u16..).prop_map(|(share, burst)| Loss { share, burst });
    let shares = proptest::array::uniform5(of(share()));
    let rest = (of(1_u64..), of(MTU_BYTES));
    (
        any::<[bool; 2]>(),
        of(delay_of_any_kind()),
        of(loss),
        shares,
        rest,
    )
        .prop_map(
            |([cut, hold], delay, loss, shares, (rate_bits_per_s, mtu_bytes))| {
                let [duplicate, reorder, corrupt, tamper, reset] = shares;
                Conditions {
                    cut,
                    hold,
                    delay,
                    loss,
                    duplicate,
                    reorder,
                    corrupt,
                    tamper,
                    rate_bits_per_s,
                    mtu_bytes,
                    reset,
                }
            },
        )
}

proptest! {
    #[test]
    fn round_trips(conditions in conditions()) {
        let text = conditions.to_string();
        prop_assert_eq!(text.parse(), Ok(conditions), "{}", text);
        let json = serde_json::to_string(&conditions).unwrap();
        prop_assert_eq!(serde_json::from_str::<Conditions>(&json).unwrap(), conditions);
    }

    #[test]
    fn never_panics(text in "[a-z0-9=%±+~.,x-]{0,30}") {
        let _ = text.parse::<Conditions>();
    }
}

#[test]
fn accepts_alternative_spellings() {
    for (text, canonical) in [
        ("none", "none"),
        ("cut", "cut"),
        ("hold", "hold"),
        ("delay=20ms+-5ms", "delay=20ms±5ms"),
        ("delay=1500µs±1ms~normal", "delay=1.5ms±1ms~normal"),
        ("loss=10%x5, corrupt=1%", "loss=10%x5,corrupt=1%"),
        ("mtu=576,rate=0.5mbit", "rate=500kbit,mtu=576"),
        ("reset=1%,tamper=0.1%", "tamper=0.1%,reset=1%"),
    ] {
        assert_eq!(text.parse::<Conditions>().unwrap().to_string(), canonical);
    }
}

#[test]
fn presets_can_be_combined_and_changed() {
    let parsed = |text: &str| text.parse::<Conditions>().unwrap();
    let (wan, wifi) = (parsed("wan"), parsed("flaky-wifi"));
    assert_eq!(parsed("wan,flaky-wifi"), wan.and(&wifi));
    let lossy = parsed("loss=1%,wan");
    assert_eq!(
        (lossy.delay, lossy.loss),
        (wan.delay, parsed("loss=1%").loss)
    );
}

#[test]
fn says_what_was_expected() {
    for (text, part) in [
        ("", "expected cut, hold, delay,"),
        ("dely=20ms", "or a preset: none, lan, wan,"),
        ("delay=20", "\"20\" for delay: expected up to 60s"),
        ("delay=61s", "up to 60s"),
        ("delay=5ms±6ms", "jitter no larger"),
        ("delay=5ms±1ms~gamma", "~pareto"),
        ("loss=0.1", "as loss=1%"),
        ("loss=1%x0", "average 5 packets"),
        ("loss=1%,loss=2%", "loss appears twice"),
        ("cut=yes", "\"yes\" for cut: expected no value"),
        ("mtu=1500", "68 to 1499 bytes"),
        ("rate=0bit", "as rate=10mbit"),
    ] {
        let error = text.parse::<Conditions>().unwrap_err();
        assert!(error.contains(part), "{text}: {error}");
    }
}
