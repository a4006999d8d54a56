//! Settles how to read a history, and feeds it to a checker in that reading.
//!
//! The first pass checks the history as its first events suggest, while a survey watches all of
//! them. If the rest suggests another layout, order or model, the history is read again.

use std::collections::HashSet;
use std::sync::{Arc, OnceLock};

use faultbench_checkers::check::report::Report;
use faultbench_checkers::check::{Params, Separator};
use faultbench_checkers::consistency::Model;
use faultbench_checkers::formats::{Map, OpReader};
use faultbench_checkers::registry::{
    self, Alternative, Asked, Choice, Survey, TimeUnit, Understood,
};
use faultbench_checkers::statistics::Collector;
use faultbench_checkers::{Op, Value};

use super::intake::{Intake, Start, Watch};
use super::source::Source;
use super::{AnalysisError, Line, Request};

/// What the user chose about a history, and what the passes so far have added.
#[derive(Debug, Clone)]
pub(super) struct Choices {
    pub asked: Asked,
    pub map: Map,
    pub init: Option<Value>,
    /// Whether a result that the checker rejects is a violation, and no reason to refuse the file.
    pub judges_every_result: bool,
}

/// One way to read a history.
#[derive(Debug)]
pub struct Reading {
    pub(super) choices: Choices,
    pub understood: Understood,
    /// The map that repeats the guesses about the file's layout, unless that is the standard one.
    pub layout: Option<Map>,
    pub(super) doubts: Doubts,
}

/// The reasons to withhold a verdict for which there is no other reading to check.
#[derive(Debug, Default)]
pub(super) struct Doubts {
    pub of_valid: Option<String>,
    pub of_violation: Option<String>,
}

/// A checker that has received a whole history.
pub(super) struct Fed<'a> {
    pub intake: Intake<'a>,
    pub params: Params,
    /// Receives the error message if the model program fails.
    pub failure: Arc<OnceLock<String>>,
}

const SORTED: &str = "events merged by their times, which go back in the file; use --map \
                      'order=file' to keep its order";

impl Doubts {
    /// `unjudged` names the answers that no checker has judged.
    fn of(reader: &OpReader, unjudged: Option<String>) -> Doubts {
        Doubts {
            of_valid: reader.doubt(true).map(str::to_owned).or(unjudged),
            of_violation: reader.doubt(false).map(str::to_owned),
        }
    }
}

impl Choices {
    pub fn of(request: &Request) -> Choices {
        let mut map = request.map.clone();
        map.add(&Map::with_rivals());
        if request.params.failed_cas_informs {
            map.add(&Map::of_failed_cas(true));
        }
        Choices {
            asked: request.asked,
            map,
            init: request.params.init.clone(),
            judges_every_result: false,
        }
    }

    pub fn with(&self, choice: &Choice) -> Choices {
        let mut choices = self.clone();
        choices.judges_every_result = false;
        match choice {
            Choice::Map(map) => choices.map.add(map),
            Choice::Independent(is_so) => choices.asked.independent = Some(*is_so),
            Choice::NumbersInText(is_so) => choices.asked.numbers_in_text = Some(*is_so),
            Choice::Init(value) => choices.init = Some(value.clone()),
            Choice::Model(name) => choices.asked.model = registry::model_named(name),
        }
        choices
    }

    /// Adds entries to the map. Returns whether that has changed it.
    fn extend(&mut self, entries: &Map) -> bool {
        let before = self.map.clone();
        self.map.add(entries);
        self.map != before
    }

    fn open(&self, source: &Source, request: &Request) -> Result<OpReader, AnalysisError> {
        let mut map = self.map.clone();
        if request.is_init_unknown || self.init.as_ref().is_some_and(|init| !init.is_nil()) {
            map.add(&Map::with_initial_value());
        }
        source.reader(request.read, &map)
    }

    /// Interprets the events that the survey has seen.
    fn understand(
        &self,
        survey: &Survey,
        reader: &OpReader,
        request: &Request,
    ) -> Result<Understood, String> {
        let mut asked = self.asked;
        let unit = if reader.has_nanoseconds() { Some("ns") } else { self.map.unit() };
        asked.time_unit = unit.and_then(TimeUnit::from_name).or(asked.time_unit);
        let stated = reader
            .initial()
            .filter(|_| self.init.is_none() && !request.is_init_unknown);
        let has_init = self.init.is_some() || stated.is_some() || request.is_init_unknown;
        let has_init = has_init || reader.format().sessions_only;
        let mut understood = survey.understand(asked, &self.map, has_init)?;
        if asked.model.is_none()
            && understood.model.name == "kv"
            && request.params_for(&understood, reader.format()).is_err()
        {
            asked.model = survey.as_registers();
            understood = survey.understand(asked, &self.map, has_init)?;
        }
        if asked.model.is_none() {
            survey.doubt_empty(&mut understood, reader.layout());
        }
        survey.doubt_errors(
            &mut understood,
            (reader.format(), reader.layout()),
            &self.map,
        );
        if request.params.consistency.is_empty() {
            survey.doubt_finals(&mut understood, reader.format(), &self.map);
        }
        if let Some(init) = stated {
            let params = Params {
                init: Some(init.clone()),
                ..Params::default()
            };
            if understood.model.uses(&params).is_ok() {
                understood.notes.push(format!(
                    "starting at {init}, as the file says; use --init to override"
                ));
                understood.init = params.init;
            } else if init.as_items().is_none_or(|items| !items.is_empty()) && !init.is_nil() {
                let model = understood.model.name;
                return Err(format!(
                    "the file says that it starts at {init}, but model {model} always starts empty; choose another with --model"
                ));
            }
        }
        Ok(understood)
    }
}

/// Reads the whole history, and returns its reading with a checker that has received it.
pub(super) fn settle<'a>(
    source: &'a Source,
    request: &Request,
    mut choices: Choices,
) -> Result<(Reading, Result<Fed<'a>, AnalysisError>), AnalysisError> {
    let mut of_order: Option<Vec<Alternative>> = None;
    loop {
        let mut reader = choices.open(source, request)?;
        let mut survey = Survey::default();
        let first = first_pass(&mut reader, &mut survey, (source, request), &choices);
        let may_unwrap = (reader.has_named_fields() || reader.layout().is_some())
            && (choices.asked.model).is_none_or(|model| !model.functions.is_empty());
        let needs_layout =
            may_unwrap && (survey.needs_layout() || survey.may_be_calls(reader.ignored_times()));
        if may_unwrap
            && choices.asked.independent != Some(false)
            && let Some(pairs) = survey.map_for_pairs(reader.layout())
            && choices.extend(&pairs)
        {
            continue;
        }
        let is_foreign = reader.needs_whole_file() && reader.has_named_fields() || needs_layout;
        if is_foreign && reader.layout().is_none() && !choices.map.is_whole() {
            choices.map.add(&Map::whole());
            continue;
        }
        let first = first?;
        let has_order = choices.map.by_time().is_some() || request.params.sessions_only;
        if !has_order && survey.order.needs_sorting(reader.has_indices()) {
            of_order = Some(survey.order.alternatives(true));
            choices.map.add(&Map::of_order(true));
            continue;
        }
        let understood = choices.understand(&survey, &reader, request);
        let mut understood = understood.map_err(|problem| source.problem(problem))?;
        understood
            .notes
            .splice(0..0, notes(source, &reader, of_order.is_some()));
        let of_order = of_order.or_else(|| (!has_order).then(|| survey.order.alternatives(false)));
        understood
            .alternatives
            .extend(of_order.into_iter().flatten());
        let mut rivals = reader.rivals();
        rivals.retain(|rival| {
            understood
                .model
                .depends_on(rival, &request.params.consistency)
        });
        understood
            .alternatives
            .extend(rivals.into_iter().map(Alternative::from));
        let layout = reader.layout().cloned();
        let mut reading = Reading {
            doubts: Doubts::of(&reader, survey.doubt(&understood, &choices.map)),
            choices,
            understood,
            layout,
        };
        drop(reader);
        let fed = match first.filter(|(early, _)| early.reads_like(&reading.understood)) {
            Some((_, fed)) => fed,
            None => reading.feed(source, request, None),
        };
        let fed = fed.or_else(|error| reading.judge_every_result(source, request, error));
        return Ok((reading, fed));
    }
}

fn notes(source: &Source, reader: &OpReader, is_sorted: bool) -> Vec<String> {
    let mut notes = Vec::from_iter(source.note());
    notes.extend_from_slice(reader.notes());
    notes.extend(is_sorted.then(|| SORTED.to_owned()));
    if let ignored @ [_, ..] = reader.ignored().as_slice() {
        let fields = ignored.join(", ").escape_debug().to_string();
        notes.push(format!(
            "events with other fields, which are ignored ({fields}); use --map to give one a role"
        ));
    }
    notes
}

/// The reading that the first events suggest, if any, and the outcome of feeding the history in it.
type FirstPass<'a> = Option<(Understood, Result<Fed<'a>, AnalysisError>)>;

/// Shows the whole history to the survey. Fails only if the history cannot be read.
fn first_pass<'a>(
    reader: &mut OpReader,
    survey: &mut Survey,
    (source, request): (&'a Source, &Request),
    choices: &Choices,
) -> Result<FirstPass<'a>, AnalysisError> {
    let ahead = look_ahead(reader, survey)?;
    let early = choices.understand(survey, reader, request).ok();
    let mut first = early.map(|early| {
        let fed = feed(
            (source, request),
            (choices, &early),
            (reader, ahead),
            Some(survey),
            None,
        );
        (early, fed)
    });
    if let Some((_, Err(error))) =
        first.take_if(|(_, fed)| matches!(fed, Err(AnalysisError::Read(_))))
    {
        return Err(error);
    }
    // Later events may explain why the checker rejected one.
    let mut op = Op::default();
    while reader.next_into(&mut op)? {
        survey.see(&op);
    }
    Ok(first)
}

/// Feeds a history that faultbench recorded. Its plan leaves nothing to guess.
pub(super) fn as_recorded<'a>(
    source: &'a Source,
    request: &Request,
) -> Result<(Reading, Result<Fed<'a>, AnalysisError>), AnalysisError> {
    let choices = Choices::of(request);
    let mut reader = choices.open(source, request)?;
    let ahead = look_ahead(&mut reader, &mut Survey::default())?;
    let asked = Asked {
        independent: choices.asked.independent.or(Some(false)),
        numbers_in_text: choices.asked.numbers_in_text.or(Some(false)),
        ..choices.asked
    };
    let ops: Vec<Op> = ahead.iter().map(|(_, op)| op.clone()).collect();
    let understood = registry::understand(&ops, asked);
    let mut understood = understood.map_err(|problem| source.problem(problem))?;
    (understood.init, understood.notes) = (None, Vec::new());
    understood.alternatives.clear();
    let fed = feed(
        (source, request),
        (&choices, &understood),
        (&mut reader, ahead),
        None,
        None,
    );
    let layout = None;
    Ok((
        Reading {
            choices,
            understood,
            layout,
            doubts: Doubts::default(),
        },
        fed,
    ))
}

impl Reading {
    /// If a history shows nothing, names the readings in which it may show more.
    pub(super) fn advise(&self, report: &mut Report) {
        let Some(reason) = report.unknown.as_mut().filter(|_| report.shows_nothing) else {
            return;
        };
        let stricter = self
            .understood
            .alternatives
            .iter()
            .filter(|it| it.is_stricter);
        for Alternative {
            question, other, ..
        } in stricter
        {
            *reason += &format!(". The file does not say {question}; it could be {other}");
        }
    }

    /// Only the whole history shows whether the store or the model is to blame for a result that
    /// the checker has rejected with this `error`.
    fn judge_every_result<'a>(
        &mut self,
        source: &'a Source,
        request: &Request,
        error: AnalysisError,
    ) -> Result<Fed<'a>, AnalysisError> {
        if !matches!(error, AnalysisError::Op { .. }) {
            return Err(error);
        }
        self.choices.judges_every_result = true;
        let Ok(fed) = self.feed(source, request, None) else {
            return Err(error);
        };
        let unclear = fed.intake.checker.unclear_results().ok_or(error)?;
        let errors = Alternative::of_errors(unclear, &self.choices.map);
        self.understood.alternatives.extend(errors);
        Ok(fed)
    }

    /// Reads the history again, and feeds it to a new checker.
    pub(super) fn feed<'a>(
        &self,
        source: &'a Source,
        request: &Request,
        watch: Option<Watch>,
    ) -> Result<Fed<'a>, AnalysisError> {
        let mut reader = self.choices.open(source, request)?;
        let ahead = look_ahead(&mut reader, &mut Survey::default())?;
        let reading = (&self.choices, &self.understood);
        feed(
            (source, request),
            reading,
            (&mut reader, ahead),
            None,
            watch,
        )
    }

    /// The events as they were understood, but in the history's own words. They end at an error.
    pub fn events(&self, source: &Source, request: &Request) -> impl Iterator<Item = Op> {
        let reader = self.choices.open(source, request).into_iter().flatten();
        let words = &self.understood.words;
        let is_keyed = self.understood.is_keyed && !words.finds_keys();
        let mut keys = is_keyed.then(Separator::default);
        reader.map_while(Result::ok).map(move |mut op| {
            words.reinterpret(&mut op);
            let separated = keys.as_mut().and_then(|keys| keys.separated(&op).ok());
            separated.unwrap_or(op)
        })
    }
}

fn feed<'a>(
    (source, request): (&'a Source, &Request),
    (choices, understood): (&Choices, &Understood),
    (reader, mut ahead): (&mut OpReader, Vec<Line>),
    survey: Option<&mut Survey>,
    watch: Option<Watch>,
) -> Result<Fed<'a>, AnalysisError> {
    let model = understood.model;
    let params = request.params_for(understood, reader.format());
    let mut params = params.map_err(|problem| source.problem(problem))?;
    params.init = choices.init.clone().or(params.init);
    params.failed_cas_informs = choices.map.failed_cas_informs() == Some(true);
    let checked = request.check(model, &params);
    let (mut check, failure) = checked.map_err(|problem| source.problem(problem))?;
    if choices.judges_every_result {
        check.judge_every_result();
    }
    let ignores_time = params
        .consistency
        .iter()
        .any(|claim| !claim.keeps_real_time() && *claim != Model::Linearizable);
    let is_unwatched = model.may_overlook_foresight(&params) && !request.looks_past_losses();
    if is_unwatched && !request.is_init_unknown {
        model.forbid_foresight(&mut check, params.init.clone());
    }
    if understood.has_begins_alone {
        // Some clients log a second invocation in place of the completion. Drop the duplicate.
        let mut seen = HashSet::new();
        ahead.retain(|(_, op)| op.process.client().is_none_or(|client| seen.insert(client)));
    }
    let statistics = if request.staleness { Collector::with_staleness() } else { Collector::new() };
    let statistics = statistics.observing(model.functions);
    let mut intake = Intake::new(check, understood.words.clone(), statistics);
    intake.forgiving = request.read.skip_bad_lines;
    intake.source = source.name;
    let start = match request.is_init_unknown {
        false => Start::Known,
        true if ignores_time => Start::FirstFound {
            is_keyed: understood.is_keyed,
        },
        true => Start::Anything,
    };
    intake.take_all((reader, ahead), start, survey, watch)?;
    Ok(Fed {
        intake,
        params,
        failure,
    })
}

/// Reads the first events.
fn look_ahead(reader: &mut OpReader, survey: &mut Survey) -> Result<Vec<Line>, AnalysisError> {
    let mut ahead = Vec::new();
    while survey.is_early() {
        let Some(op) = reader.next().transpose()? else {
            break;
        };
        survey.see(&op);
        ahead.push((reader.line(), op));
    }
    Ok(ahead)
}
