//! Turns the fields of an HTTP or gRPC client's `ops` into the rules that they are short for.

use super::Rules;
use crate::targets::description::grpc::GrpcOp;
use crate::targets::description::http::HttpOp;
use crate::targets::description::responses::{Rule, Selector, Status};
use crate::targets::description::{ClientKind, Description};
use crate::targets::json_calls::Rows;

/// What the two kinds of `ops` have in common.
struct ShortForms<'a> {
    pointer: &'a Option<String>,
    rows: Rows,
    error: &'a Option<String>,
    missing: Option<Vec<Status>>,
    declined: Vec<Status>,
    unavailable: Option<Vec<Status>>,
}

impl Rules {
    /// The description's client must have [chosen](ClientKind::choose) its workload.
    pub(crate) fn of(description: &Description) -> Rules {
        let mut rules = Rules::of_client(&description.client);
        rules.given.extend(description.responses.clone());
        rules
    }

    pub(in crate::targets) fn of_client(client: &ClientKind) -> Rules {
        let mut rules = Rules::default();
        match client {
            ClientKind::Http(api) => api.ops.iter().for_each(|(f, op)| rules.add_http(f, op)),
            ClientKind::Grpc(api) => api.ops.iter().for_each(|(f, op)| rules.add_grpc(f, op)),
            ClientKind::Text(api) => rules.encoding.has_stand_in = api.sends_words(),
            _ => {}
        }
        rules
    }

    fn add_http(&mut self, f: &str, op: &HttpOp) {
        let statuses = |codes: &Vec<u16>| codes.iter().copied().map(Status::Number).collect();
        let forms = ShortForms {
            pointer: &op.pointer,
            rows: Rows::at(&op.row_key, &op.row_value),
            error: &op.error,
            missing: op.missing.as_ref().map(statuses),
            declined: statuses(&op.declined),
            unavailable: op.unavailable.as_ref().map(statuses),
        };
        self.add(f, forms);
    }

    fn add_grpc(&mut self, f: &str, op: &GrpcOp) {
        let statuses = |codes: &Vec<_>| codes.iter().copied().map(Status::Grpc).collect();
        let forms = ShortForms {
            pointer: &op.pointer,
            rows: Rows::at(&op.row_key, &op.row_value),
            error: &op.error,
            missing: op.missing.as_ref().map(statuses),
            declined: statuses(&op.declined),
            unavailable: op.unavailable.as_ref().map(statuses),
        };
        self.add(f, forms);
        self.found.extend(of_field(f, &op.found));
    }

    fn add(&mut self, f: &str, forms: ShortForms<'_>) {
        let of_statuses = |statuses: Vec<Status>| Rule {
            f: Some(f.to_owned()),
            status: Some(statuses),
            ..Rule::default()
        };
        let given = &mut self.given;
        given.declined.push(of_statuses(forms.declined));
        given.missing.extend(forms.missing.map(of_statuses));
        given.unavailable.extend(forms.unavailable.map(of_statuses));
        given.error.extend(of_field(f, forms.error));
        given
            .value
            .extend(forms.pointer.iter().map(|pointer| Selector {
                f: Some(f.to_owned()),
                field: Some(pointer.clone()),
                ..Selector::default()
            }));
        self.rows.insert(f.to_owned(), forms.rows);
    }
}

fn of_field(f: &str, pointer: &Option<String>) -> Option<Rule> {
    Some(Rule {
        f: Some(f.to_owned()),
        field: Some(pointer.clone()?),
        ..Rule::default()
    })
}
