//! Draws the last file operations of each crash state that has failed, file by file.

use std::ops::Range;

use maud::{Markup, html};

use super::failures::STORY_CHARS_MAX;
use super::texts::clipped;
use crate::faults::fate::{Fate, FileStep};
use crate::report::markup::encoded;
use crate::runner::failures::FailedState;

const STATES_SHOWN: usize = 5;
/// In the units of a drawing.
const WIDTH: f64 = 400.0;
const BAR_WIDTH_MIN: f64 = 2.0;

pub(super) fn section(states: &[FailedState]) -> Markup {
    let states = states.iter().filter(|it| !it.operations.is_empty());
    let states = Vec::from_iter(states.take(STATES_SHOWN));
    html! {
        @if !states.is_empty() {
            section id="files" {
                h2 { "File operations before the crash" }
                p { "The numbers give their order. Sizes and offsets are in bytes. Red did not survive." }
                @for (at, state) in states.iter().enumerate() {
                    details open[at == 0] {
                        @let failure = state.text.lines().next().unwrap_or_default();
                        summary { (clipped(&failure, STORY_CHARS_MAX)) }
                        @for folder in state.folder.iter().chain(&state.other_folders) {
                            p { "The files as the crash left them: " a href=(format!("./{}/data/", encoded(folder))) { code { (folder) "/data" } } }
                        }
                        .table tabindex="0" { table.operations { (files(&state.operations)) } }
                    }
                }
            }
        }
    }
}

/// The files come in the order of their first operations.
fn files(steps: &[FileStep]) -> Markup {
    let is_first =
        |(at, step): &(usize, &FileStep)| steps[..*at].iter().all(|it| it.file != step.file);
    html! {
        @for (_, first) in steps.iter().enumerate().filter(is_first) {
            (file(&Vec::from_iter(steps.iter().filter(|it| it.file == first.file))))
        }
    }
}

fn file(steps: &[&FileStep]) -> Markup {
    let ranges = steps.iter().filter_map(|it| it.bytes.clone());
    let all = ranges.reduce(|all, it| all.start.min(it.start)..all.end.max(it.end));
    html! {
        tbody {
            tr {
                th colspan="3" scope="rowgroup" { code { (steps[0].file) } }
                th { @if let Some(all) = &all { "offsets " (all.start) " to " (all.end) } }
            }
            @for step in steps {
                tr.lost[step.fate != Fate::Kept] {
                    td { (step.number) }
                    td { (step.what()) }
                    td { (step.outcome()) }
                    @let ranges = all.as_ref().zip(step.bytes.as_ref());
                    td { @if let Some((all, own)) = ranges { (drawing(step, own, all)) } }
                }
            }
        }
    }
}

fn drawing(step: &FileStep, own: &Range<u64>, all: &Range<u64>) -> Markup {
    let scale = (WIDTH - BAR_WIDTH_MIN) / all.end.saturating_sub(all.start).max(1) as f64;
    let bar = |range: &Range<u64>, class: &str| {
        let x = range.start.saturating_sub(all.start) as f64 * scale;
        let width = (range.end.saturating_sub(range.start) as f64 * scale).max(BAR_WIDTH_MIN);
        html! { rect.(class) x=(format!("{x:.1}")) width=(format!("{width:.1}")) height="12" {} }
    };
    html! {
        svg width=(WIDTH) height="12" aria-hidden="true" {
            rect.file width=(WIDTH) height="12" {}
            (bar(own, if step.fate == Fate::Lost { "gone" } else { "kept" }))
            @for range in &step.lost { (bar(range, "gone")) }
        }
    }
}
