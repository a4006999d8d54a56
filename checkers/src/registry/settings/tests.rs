//! Which settings each checker accepts.

use super::*;
use crate::Value;
use crate::registry::{MODELS, model_named};

fn answer(model: &str, claims: &[Model], set: impl Fn(&mut Params)) -> Result<(), String> {
    let mut params = Params {
        consistency: claims.to_vec(),
        ..Params::default()
    };
    set(&mut params);
    model_named(model).expect("a model").uses(&params)
}

fn assume(name: &'static str) -> impl Fn(&mut Params) {
    move |params| assert!(params.assume.add(name))
}

#[test]
fn a_setting_is_accepted_if_the_checker_uses_it() {
    let init = |params: &mut Params| params.init = Some(Value::Int(0));
    let witness = |params: &mut Params| params.witness = true;
    let sessions_only = |params: &mut Params| params.sessions_only = true;
    let is_taken = |answer: Result<(), String>| answer.is_ok();
    assert!(is_taken(answer("bank", &[], init)));
    assert!(is_taken(answer("register", &[Model::Causal], init)));
    assert!(!is_taken(answer("set", &[], init)));
    assert!(!is_taken(answer("list-append", &[], init)));
    assert!(is_taken(answer("queue", &[], witness)));
    assert!(!is_taken(answer("bank", &[], witness)));
    assert!(is_taken(answer("rw-register", &[], sessions_only)));
    assert!(is_taken(answer(
        "register",
        &[Model::Causal],
        sessions_only
    )));
    let both = [Model::Causal, Model::Linearizable];
    assert!(!is_taken(answer("register", &both, sessions_only)));
}

#[test]
fn an_assumption_is_accepted_if_it_orders_writes() {
    for name in ["one-order", "linearizable-writes"] {
        for claim in [Model::ReadYourWrites, Model::Sequential] {
            assert_eq!(answer("register", &[claim], assume(name)), Ok(()));
        }
        assert!(answer("register", &[], assume(name)).is_err());
        assert!(answer("rw-register", &[], assume(name)).is_err());
        assert!(answer("log", &[Model::Pram], assume(name)).is_err());
    }
    for name in OF_TRANSACTIONS {
        assert_eq!(answer("rw-register", &[], assume(name)), Ok(()));
        assert!(answer("register", &[Model::Pram], assume(name)).is_err());
    }
    let refused = answer("register", &[Model::Linearizable], assume("one-order"));
    assert_eq!(
        refused.expect_err("the assumption does not apply"),
        "--assume one-order has no meaning for model register with consistency linearizable: it \
         is for registers checked for a session guarantee, pram, a causal model or sequential; \
         select one \
         with --consistency"
    );
}

/// A target's settings are used if they apply, and ignored otherwise.
#[test]
fn irrelevant_target_settings_are_ignored() {
    let mut assume = Assume::default();
    assert!(Assume::NAMES.iter().all(|name| assume.add(name)));
    for kind in MODELS {
        for claims in [vec![], vec![Model::Pram], vec![Model::Serializable]] {
            let params = Params {
                assume: kind.relevant(assume, &claims),
                consistency: claims,
                ..Params::default()
            };
            assert_eq!(kind.uses(&params), Ok(()));
        }
    }
}
