//! Decides which classes a store promises to survive. A class is split if the promise holds only
//! for some of its faults, settings or nodes.

use super::known;
use super::{Class, Kind, NODES_WITH_COPIES, is_for_many};
use crate::faults::effects::Milder;
use crate::faults::places::Places;
use crate::faults::request::Request;
use crate::faults::trigger::START_UP;
use crate::series::campaign::cases::matrix::{Matrix, OptionValue};
use crate::targets::description::{Description, Survives};

pub fn apply(
    all: Vec<Class>,
    target: &Description,
    matrix: &Matrix,
    more: &Survives,
) -> Vec<Class> {
    let under = |setting: Option<&OptionValue>| survived(target, matrix, setting, more);
    let usual = under(None);
    let whole_under = |setting: Option<&OptionValue>| {
        let mut whole = more.clone();
        whole.faults.extend(target.despite_caveats(under(setting)));
        whole
    };
    let settings = matrix
        .options
        .iter()
        .filter(|(_, it)| !it.survives.is_empty());
    let settings = Vec::from_iter(settings.flat_map(|(name, option)| {
        option
            .safe()
            .into_iter()
            .map(|value| OptionValue::new(name, value))
    }));
    let mut classes = Vec::new();
    for class in all
        .into_iter()
        .flat_map(|class| apart_if_emptied(class, target))
        .flat_map(|it| apart(it, |kind| target.disclaims(kind.request.family())))
        .flat_map(|it| {
            apart(it, |kind| {
                target.caveat_on_answers(kind.request.family()).is_some()
            })
        })
        .flat_map(|it| apart_if_named(it, target, &whole_under(None)))
        .flat_map(|it| apart_from_other_modes(it, &usual))
    {
        let first = judged(class.clone(), target, &usual);
        let is_promised = first.is_promised;
        classes.push(first);
        for setting in &settings {
            let other = judged(class.clone(), target, &under(Some(setting)));
            classes.extend((other.is_promised != is_promised).then(|| Class {
                title: format!("{}, with {setting}", other.title),
                setting: Some(setting.clone()),
                ..other
            }));
        }
    }
    for promise in usual.faults.iter().filter(|it| names_nodes(it)) {
        let is_like = |it: &Class| it.kinds.iter().any(|kind| promise.covers(&kind.request));
        if let Some(at) = classes.iter().position(is_like) {
            let class = Class {
                is_promised: true,
                only: Some(promise.clone()),
                ..Class::of_one(promise.clone(), classes[at].effects)
            };
            classes.insert(at, class);
        }
    }
    for class in &mut classes {
        class.caveat = caveat_on_answers(class, target, &whole_under(class.setting.as_ref()));
        let faults = with_included(class);
        class.spares_data = spares_data(class, &faults, target);
        if class.spares_data && !class.is_promised {
            class.caveat = faults.iter().find_map(|it| target.caveat_on_answers(it));
        }
    }
    classes
}

fn spares_data(class: &Class, faults: &[&str], target: &Description) -> bool {
    let may_empty_a_node = target.in_memory && class.effects.restart.is_some();
    let may_fail = faults.iter().any(|it| target.may_fail_under(it));
    !(class.effects.can_harm_data() || may_empty_a_node || may_fail)
}

/// What is promised with the usual settings, of which one may be replaced.
fn survived(
    target: &Description,
    matrix: &Matrix,
    setting: Option<&OptionValue>,
    more: &Survives,
) -> Survives {
    let mut survives = target.promises_with(|name| {
        let chosen = setting.filter(|it| it.name == name).map(|it| &it.value);
        chosen.or(matrix.pinned.get(name))
    });
    survives.faults.extend(more.faults.iter().cloned());
    survives.start_up |= more.start_up;
    survives.all |= more.all;
    survives
}

/// A class that the user names is held to the whole promise.
fn caveat_on_answers(class: &Class, target: &Description, named: &Survives) -> Option<String> {
    let caveat = |kind: &Kind| target.caveat_on_answers(kind.request.family());
    let first = class.kinds.iter().find_map(caveat);
    first.filter(|_| class.is_promised && !class.is_named_by(named) && class.only.is_none())
}

/// A node without a disk gets its data back only from peers that are up and connected. So its
/// restarts run by themselves, and the pauses become a class of their own.
fn apart_if_emptied(class: Class, target: &Description) -> Vec<Class> {
    if class.name != known::KILL || !target.in_memory {
        return vec![class];
    }
    let mut classes = apart(class, |kind| !kind.request.effects().restarts());
    classes[0].title = "kill or restart of one node".to_owned();
    classes[0].is_mixed = false;
    classes
}

/// Gives each excused kind a class of its own, unless all are excused. In a class of several
/// families, such as kills and pauses, the kinds of each family stay together.
fn apart(mut class: Class, is_excused: impl Fn(&Kind) -> bool) -> Vec<Class> {
    if class.kinds.iter().all(&is_excused) {
        return vec![class];
    }
    let has_families = families(&class).len() > 1;
    let mut others = Vec::<Class>::new();
    for kind in class.kinds.extract_if(.., |kind| is_excused(kind)) {
        let is_of_family = |it: &&mut Class| has_families && it.name == kind.request.family();
        match others.iter_mut().find(is_of_family) {
            Some(other) => other.kinds.push(kind),
            None => {
                let mut other = Class::of_one(kind.request.clone(), class.effects);
                if has_families {
                    other.name = kind.request.family();
                    other.title = other.name.to_owned();
                }
                other.kinds = vec![kind];
                others.push(other);
            }
        }
    }
    if has_families && !others.is_empty() && class.name != known::MAINTENANCE {
        let left = families(&class);
        class.title = left.join(", ");
        class.name = if left.contains(&class.name) { class.name } else { left[0] };
    }
    [class].into_iter().chain(others).collect()
}

fn families(class: &Class) -> Vec<&'static str> {
    let mut families = Vec::new();
    for family in class.kinds.iter().map(|it| it.request.family()) {
        if !families.contains(&family) {
            families.push(family);
        }
    }
    families
}

/// Its families, and the milder faults that are part of them.
fn with_included(class: &Class) -> Vec<&'static str> {
    let included = if class.name == START_UP { &[Milder::Kill] } else { class.effects.includes };
    families(class)
        .into_iter()
        .chain(included.iter().map(|it| it.word()))
        .collect()
}

/// Sets apart the faults whose caveat the user has lifted, such as `pause` among the kills.
fn apart_if_named(class: Class, target: &Description, named: &Survives) -> Vec<Class> {
    if is_promised_whole(&class, named) {
        return vec![class];
    }
    apart(class, |kind| {
        target.caveat_on_answers(kind.request.family()).is_some()
            && named.faults.iter().any(|it| it.covers(&kind.request))
    })
}

/// A promise for one kind of power cut or of damage says nothing about the other kinds.
fn apart_from_other_modes(class: Class, survives: &Survives) -> Vec<Class> {
    if is_promised_whole(&class, survives) {
        return vec![class];
    }
    let promises = promises_for(&class, survives);
    apart(class, |kind| {
        !promises.iter().any(|it| it.covers(&kind.request))
    })
}

/// `kill` and `partition` stand for all the faults of their classes.
fn is_promised_whole(class: &Class, survives: &Survives) -> bool {
    let is_its_name = |it: &Request| it.to_string() == class.name;
    !class.effects.can_harm_data() && survives.faults.iter().any(is_its_name)
}

/// The promises that name the class, or some of its kinds.
fn promises_for<'a>(class: &Class, survives: &'a Survives) -> Vec<&'a Request> {
    let is_meant = |it: &&Request| {
        let mut words = [class.name].into_iter().chain(class.implied_by);
        let has_kind = class.kinds.iter().any(|kind| it.covers(&kind.request));
        !names_nodes(it) && words.any(|word| it.covers(&word) || has_kind && it.family() == word)
    };
    survives.faults.iter().filter(is_meant).collect()
}

impl Class {
    /// Whether it is promised, and one of these promises names it.
    pub fn is_named_by(&self, survives: &Survives) -> bool {
        let is_named = match self.name {
            known::LOAD => false,
            _ if survives.all => true,
            START_UP => survives.start_up,
            _ => {
                !promises_for(self, survives).is_empty()
                    || self
                        .only
                        .as_ref()
                        .is_some_and(|it| survives.faults.contains(it))
            }
        };
        is_named && self.is_promised
    }
}

fn judged(mut class: Class, target: &Description, survives: &Survives) -> Class {
    let is_usual = |kind: &Kind| {
        let family =
            crate::faults::families().find(|it| kind.request.is_of(it) && !target.defines(it.name));
        // A random mix leaves out requests only because it cannot aim at them.
        family.is_none_or(|it| it.bearable || kind.request.effects().is_request_fault())
            && !target.disclaims(kind.request.family())
    };
    let promises = promises_for(&class, survives);
    class.is_promised = match class.name {
        _ if survives.all => true,
        START_UP => survives.start_up,
        // Whoever names a newer version expects to get there.
        known::UPGRADE => true,
        _ if promises.iter().any(|it| !is_for_a_minority(it)) => true,
        _ if !promises.is_empty() => keep_to_a_minority(&mut class),
        _ => !class.effects.can_harm_data() && class.kinds.iter().all(is_usual),
    };
    class
}

fn names_nodes(promise: &Request) -> bool {
    matches!(
        promise.places(),
        Some(Places::Named(_) | Places::Choice(_, Some(_)))
    )
}

fn is_for_a_minority(promise: &Request) -> bool {
    matches!(promise.places(), Some(Places::Choice(it, _)) if !is_for_many(it))
}

/// Drops the faults that hit all nodes. Returns false and changes nothing if there are no others.
fn keep_to_a_minority(class: &mut Class) -> bool {
    let is_narrow = |kind: &Kind| kind.request.places().is_none();
    if !class.kinds.iter().any(is_narrow) {
        return false;
    }
    if !class.kinds.iter().all(is_narrow) {
        class.kinds.retain(is_narrow);
        class
            .kinds
            .iter_mut()
            .for_each(|it| it.nodes_min = NODES_WITH_COPIES);
    }
    true
}
