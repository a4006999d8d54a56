//! Parses `--nemesis` entries and generates concrete faults from them.
//!
//! ```text
//! FAMILY[:MODE][=STRENGTH][:NODES]     kill   kill:leader   delay=20ms:n1>n2   clock:jump=30s:all
//! ```
//!
//! ` on NODES` is equivalent to `:NODES`.

mod aims;

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use rand::seq::SliceRandom;
use rand_chacha::ChaCha8Rng;
use serde::{Deserialize, Deserializer, Serialize};

use super::custom::{self, Commands};
use super::effects::Effects;
use super::in_place::{InPlace, Members};
use super::link_fault::LinkFault;
use super::places::{Aim, Places};
use super::plain::Plain;
use super::{Action, Family, Fault, Mode, Outage, Scope, Strength, yields};
use crate::text::names::{self, same};
use crate::topology::Topology;

/// One `--nemesis` entry: a family with an optional mode, strength and choice of nodes.
#[derive(Debug, Clone, Serialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(into = "String")]
#[cfg_attr(feature = "schemas", schemars(with = "String"))]
pub struct Request {
    family: &'static Family,
    /// `None` allows any mode.
    mode: Option<&'static Mode>,
    /// The action with the requested strength. `None` picks a random strength.
    action: Option<Arc<dyn Action>>,
    /// The nodes or links to target. `None` uses the family's defaults.
    on: Option<Places>,
    /// The mean duration, if the fault overrides the run's default.
    pub duration: Option<Duration>,
}

/// A mode combined with a choice of nodes.
type Variant = (&'static Mode, Aim);

impl Request {
    /// A request for a fault from a target file. See [`Request::check_names`] for `on`.
    pub fn custom(
        name: &str,
        on: Option<&str>,
        duration: Option<Duration>,
    ) -> Result<Request, String> {
        let request = Request::of(custom::family(name));
        let on = on.map(|on| Places::parse(on, request.family.strikes));
        Ok(Request {
            on,
            duration,
            ..request
        })
    }

    /// A request that leaves the mode, the strength and the places open.
    pub fn of(family: &'static Family) -> Request {
        Request {
            family,
            mode: None,
            action: None,
            on: None,
            duration: None,
        }
    }

    /// A request for exactly this action, anywhere.
    pub fn of_action(action: Arc<dyn Action>) -> Request {
        Request {
            action: Some(Arc::clone(&action)),
            ..Request::of(action.family())
        }
    }

    /// `mode` must be one of the family's.
    #[must_use]
    pub fn in_mode(mut self, mode: &'static Mode) -> Request {
        debug_assert!(self.family.modes.iter().any(|it| it.name == mode.name));
        self.mode = Some(mode);
        self
    }

    /// Sets the value after `=`, whose syntax depends on the family.
    pub fn with_strength(mut self, strength: &str) -> Result<Request, String> {
        self.action = Some(self.read(strength)?);
        Ok(self)
    }

    #[must_use]
    pub fn on(mut self, places: impl Into<Places>) -> Request {
        self.on = Some(places.into());
        self
    }

    /// Leaves the places open if they are given by name.
    pub(crate) fn without_names(mut self) -> Request {
        self.on.take_if(|it| matches!(it, Places::Named(_)));
        self
    }

    /// Whether the request names nothing but its family.
    pub fn is_open(&self) -> bool {
        self.mode.is_none() && self.action.is_none() && self.on.is_none()
    }

    /// The request for any fault of this one's family.
    #[must_use]
    pub fn opened(&self) -> Request {
        Request::of(self.family)
    }

    pub fn places(&self) -> Option<&Places> {
        self.on.as_ref()
    }

    #[must_use]
    pub fn anywhere(&self) -> Request {
        Request {
            on: None,
            ..self.clone()
        }
    }

    pub fn scope(&self) -> Scope {
        self.family.strikes
    }

    /// Whether the request allows this action, or this narrower request, whatever its seed.
    pub fn covers(&self, narrower: &dyn fmt::Display) -> bool {
        let own = self.anywhere().to_string();
        let narrower = narrower.to_string();
        let rest = narrower.strip_prefix(own.split('#').next().unwrap_or_default());
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with([':', '=', '#']))
    }

    pub fn family(&self) -> &'static str {
        self.family.name
    }

    /// Returns an endless generator of faults. A variant is a mode combined with a choice of nodes.
    /// The generator works in rounds, and each round uses every variant once, in random order. It
    /// yields `None` if all variants left in the round conflict with active faults.
    ///
    /// Fails if the cluster is too small or lacks a node that the request names. Also fails if the
    /// request needs the leader and the target does not report its leader.
    pub fn faults(
        &self,
        members: Members<'_>,
        mut rng: ChaCha8Rng,
    ) -> Result<impl FnMut(&InPlace) -> Option<Fault> + use<>, String> {
        let variants = self.variants(members)?;
        let action = self.action.clone();
        let family = self.family;
        let scope = family.strikes;
        let mut round: Vec<usize> = Vec::new();
        Ok(move |in_place: &InPlace| {
            if round.is_empty() {
                round = (0..variants.len()).collect();
                round.shuffle(&mut rng);
            }
            let mut places = (0..round.len()).rev();
            let (place, on) = places.find_map(|place| {
                let on = variants[round[place]].1.draw(scope, in_place, &mut rng);
                Some((place, on?))
            })?;
            let (mode, _) = &variants[round.remove(place)];
            let action = match &action {
                Some(action) => Arc::clone(action),
                None => mode.draw(family, &mut rng),
            };
            Some(Fault { action, on })
        })
    }

    /// If the request leaves the mode open, these are the effects of the family's first.
    pub fn effects(&self) -> Effects {
        Effects::of(self.family, &self.anywhere().to_string())
    }

    pub fn is_of(&self, family: &Family) -> bool {
        self.family.name == family.name
    }

    /// Whether the requested faults partition the cluster.
    pub fn is_partition(&self) -> bool {
        let action = self.mode().only(self.family);
        action.is_some_and(|action| action.outage() == Outage::Links)
    }

    /// Whether the requested faults require an active partition.
    pub fn needs_partition(&self) -> bool {
        matches!(&self.on, Some(Places::Choice(choice, _)) if choice.needs_partition())
    }

    /// The action that this request always generates; `None` if the strength is random.
    pub fn only_action(&self) -> Option<Arc<dyn Action>> {
        let asked = self.action.clone();
        asked.or_else(|| self.mode().only(self.family))
    }

    fn mode(&self) -> &'static Mode {
        self.mode.unwrap_or(&self.family.modes[0])
    }

    fn variants(&self, members: Members<'_>) -> Result<Vec<Variant>, String> {
        let modes: Vec<&'static Mode> = match self.mode {
            Some(mode) => vec![mode],
            None => self.family.modes.iter().filter(|it| it.is_usual).collect(),
        };
        let victims = self.aims(members)?;
        let of = |mode| victims.iter().map(move |asked| (mode, asked.clone()));
        Ok(modes.into_iter().flat_map(of).collect())
    }

    /// Fails if the request names a role or node that the cluster cannot have.
    pub fn check_names(&self, topology: &Topology) -> Result<(), String> {
        self.aim(topology).map(drop)
    }
}

impl Mode {
    fn draw(&'static self, family: &'static Family, rng: &mut ChaCha8Rng) -> Arc<dyn Action> {
        match &self.strength {
            Strength::Only(action) => action(),
            Strength::Commands => Arc::new(Commands(family)),
            Strength::Plain { outage, inject } => Plain::action(family, *outage, *inject),
            Strength::Drawn { draw, .. } => draw(rng),
            Strength::OfPackets { draw, effect, .. } => {
                let drawn = LinkFault::of_strength(family, &draw(rng), effect);
                Arc::new(drawn.expect("generated strengths are valid"))
            }
        }
    }

    fn read(
        &'static self,
        family: &'static Family,
        strength: &str,
    ) -> Result<Arc<dyn Action>, String> {
        match &self.strength {
            Strength::Only(_) | Strength::Commands | Strength::Plain { .. } => {
                Err("this fault takes no strength; remove `=` and the value".to_owned())
            }
            Strength::Drawn { parse, example, .. } => {
                parse(strength).map_err(|error| format!("{error}; for example ={example}"))
            }
            Strength::OfPackets { effect, .. } => {
                Ok(Arc::new(LinkFault::of_strength(family, strength, effect)?))
            }
        }
    }

    /// The mode's action, or `None` if the mode takes a strength parameter.
    fn only(&self, family: &'static Family) -> Option<Arc<dyn Action>> {
        match self.strength {
            Strength::Only(action) => Some(action()),
            Strength::Commands => Some(Arc::new(Commands(family))),
            Strength::Plain { outage, inject } => Some(Plain::action(family, outage, inject)),
            _ => None,
        }
    }
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.action, self.mode) {
            (Some(action), _) => write!(f, "{action}")?,
            (None, Some(mode)) if !mode.name.is_empty() => {
                write!(f, "{}:{}", self.family.name, mode.name)?;
            }
            _ => f.write_str(self.family.name)?,
        }
        self.on.iter().try_for_each(|on| write!(f, ":{on}"))
    }
}

impl FromStr for Request {
    type Err = String;

    fn from_str(text: &str) -> Result<Request, String> {
        Request::parse(text, &[])
    }
}

impl Request {
    /// Parses a request from a stored file. Treats an unknown name as a custom fault, which is
    /// validated before the run starts.
    fn stored(text: &str) -> Result<Request, String> {
        let name = text.split([':', '=', ' ']).next().unwrap_or_default();
        Request::unchecked(text, &[]).or_else(|problem| {
            Request::unchecked(text, &[Request::custom(name, None, None)?]).or(Err(problem))
        })
    }

    /// Parses a request for a built-in fault, or for one of the `custom` faults.
    pub fn parse(text: &str, custom: &[Request]) -> Result<Request, String> {
        Request::parse_in(text, custom, &Topology::default())
    }

    /// Like [`Request::parse`], for a cluster that may have roles.
    pub fn parse_in(
        text: &str,
        custom: &[Request],
        topology: &Topology,
    ) -> Result<Request, String> {
        let request = Request::unchecked(text, custom)?;
        request.check_names(topology).map(|()| request)
    }

    fn unchecked(text: &str, custom: &[Request]) -> Result<Request, String> {
        let (what, on) = match text.split_once(" on ") {
            Some((what, on)) => (what.trim(), Some(on.trim())),
            None => (text.trim(), None),
        };
        let mut words = what.split(':').map(str::trim).peekable();
        let first = words.next().unwrap_or_default();
        let (name, mut strength) = with_strength(first);
        let default = named_request(name, custom)?;
        let family = default.family;
        let named = |name: &str| family.modes.iter().find(|mode| same(name, mode.name));
        let mode = words.peek().copied().map(with_strength);
        let mode = mode.and_then(|(name, given)| Some((named(name)?, given)));
        if let Some((_, given)) = mode {
            words.next();
            strength = strength.or(given);
        }
        let mut request = Request {
            mode: mode.map(|(mode, _)| mode),
            duration: default.duration,
            ..Request::of(family)
        };
        if let Some(strength) = strength {
            request = request.with_strength(strength)?;
        }
        for selector in words.chain(on).filter(|selector| !selector.is_empty()) {
            if let Some(first) = &request.on {
                return Err(format!(
                    "{name} has no mode named `{first}`, so {text:?} names its nodes twice; remove `{first}` or `{selector}`"
                ));
            }
            request.on = Some(Places::parse(selector, family.strikes));
        }
        request.on = request.on.or(default.on);
        Ok(request)
    }
}

fn with_strength(word: &str) -> (&str, Option<&str>) {
    match word.split_once('=') {
        Some((name, strength)) => (name.trim_end(), Some(strength.trim_start())),
        None => (word, None),
    }
}

fn named_request(name: &str, custom: &[Request]) -> Result<Request, String> {
    let built_in = super::families().map(Request::of);
    let known: Vec<Request> = built_in.chain(custom.iter().cloned()).collect();
    let found = known.iter().rfind(|request| same(name, request.family()));
    let missing = || names::missing("nemesis", name, known.iter().map(Request::family));
    found.cloned().ok_or_else(missing)
}

impl Request {
    fn read(&self, strength: &str) -> Result<Arc<dyn Action>, String> {
        let family = self.family.name;
        let usual = self.family.modes.iter().filter(|mode| mode.is_usual);
        if self.mode.is_none() && usual.count() > 1 {
            let mode = self.family.modes[0].name;
            return Err(format!(
                "{family} has several modes; name one, as in {family}:{mode}={strength}"
            ));
        }
        let read = self.mode().read(self.family, strength);
        read.map_err(|error| format!("{self}={strength}: {error}"))
    }
}

impl PartialEq for Request {
    fn eq(&self, other: &Request) -> bool {
        self.to_string() == other.to_string()
    }
}

impl Eq for Request {}

impl From<Request> for String {
    fn from(request: Request) -> String {
        request.to_string()
    }
}

impl<'de> Deserialize<'de> for Request {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Request, D::Error> {
        let text = String::deserialize(deserializer)?;
        Request::stored(&text).map_err(serde::de::Error::custom)
    }
}

/// Serializes an action in `--nemesis` syntax.
pub mod action {
    use serde::{Deserializer, Serializer};

    use super::*;

    pub fn serialize<S: Serializer>(
        action: &Arc<dyn Action>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_str(action)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Arc<dyn Action>, D::Error> {
        let text = String::deserialize(deserializer)?;
        let request = if yields(&text) {
            Request::custom(&text, None, None)
        } else {
            Request::stored(&text)
        };
        let request = request.map_err(serde::de::Error::custom)?;
        request
            .only_action()
            .ok_or_else(|| serde::de::Error::custom(format!("{text:?} needs a strength after `=`")))
    }
}

#[cfg(test)]
mod tests;
