//! Asks a server for its services (`grpc/reflection/v1/reflection.proto`).

use std::collections::BTreeSet;

use prost_reflect::prost::Message;
use prost_reflect::prost_types::FileDescriptorProto;

use super::channel::Channel;
use super::schema::{Schema, is_built_in};
use crate::targets::description::grpc::StatusCode;
use crate::targets::responses::NoResponse;

/// Both have the same messages.
const VERSIONS: [&str; 2] = ["v1", "v1alpha"];
const IMPORT_LEVELS_MAX: usize = 32;

#[derive(Message)]
#[prost(prost_path = "prost_reflect::prost")]
struct Request {
    #[prost(string, optional, tag = "3")]
    file_by_filename: Option<String>,
    #[prost(string, optional, tag = "4")]
    file_containing_symbol: Option<String>,
    #[prost(string, optional, tag = "7")]
    list_services: Option<String>,
}

#[derive(Message)]
#[prost(prost_path = "prost_reflect::prost")]
struct Response {
    /// The protocol has a list of encoded files, which is the same on the wire.
    #[prost(message, optional, tag = "4")]
    files: Option<prost_reflect::prost_types::FileDescriptorSet>,
    #[prost(message, optional, tag = "6")]
    services: Option<Services>,
}

#[derive(Message)]
#[prost(prost_path = "prost_reflect::prost")]
struct Services {
    /// Each is a message whose first field is the name.
    #[prost(message, repeated, tag = "1")]
    names: Vec<String>,
}

pub async fn schema(channel: &mut Channel) -> Result<Schema, NoResponse> {
    let list = Request {
        list_services: Some("*".to_owned()),
        ..Request::default()
    };
    let listed = ask(channel, &[list]).await?.into_iter();
    let services = listed.filter_map(|it| it.services).flat_map(|it| it.names);
    let services = services.filter(|it| !it.starts_with("grpc.reflection."));
    let mut requests = Vec::from_iter(services.map(|it| Request {
        file_containing_symbol: Some(it),
        ..Request::default()
    }));
    let (mut files, mut known) = (Vec::<FileDescriptorProto>::new(), BTreeSet::new());
    for _ in 0..IMPORT_LEVELS_MAX {
        if requests.is_empty() {
            break;
        }
        let responses = ask(channel, &requests).await?.into_iter();
        files.extend(responses.filter_map(|it| it.files).flat_map(|it| it.file));
        known.extend(files.iter().map(|it| it.name().to_owned()));
        let imports = files.iter().flat_map(|it| it.dependency.clone());
        let absent = imports.filter(|it| !is_built_in(it) && known.insert(it.clone()));
        requests = Vec::from_iter(absent.map(|it| Request {
            file_by_filename: Some(it),
            ..Request::default()
        }));
    }
    Schema::link(files).map_err(unusable)
}

fn unusable(problem: impl std::fmt::Display) -> NoResponse {
    NoResponse::Invalid(format!(
        "cannot use the server's reflection: {problem}. List your .proto files under `proto` in \
         [client.grpc]"
    ))
}

/// Servers and proxies refuse a method that they lack in many ways, so any status leads to the
/// next version.
async fn ask(channel: &mut Channel, requests: &[Request]) -> Result<Vec<Response>, NoResponse> {
    let requests = Vec::from_iter(requests.iter().map(Message::encode_to_vec));
    let mut failure = None;
    for version in VERSIONS {
        let method = format!("grpc.reflection.{version}.ServerReflection/ServerReflectionInfo");
        match channel.call_inferring(&method, &requests).await {
            Ok(Ok(all)) => {
                return all
                    .into_iter()
                    .map(|it| Response::decode(it).map_err(unusable))
                    .collect();
            }
            Ok(Err(status)) if status.code == StatusCode::Unimplemented => {}
            Ok(Err(status)) => failure = Some(status.to_string()),
            Err(NoResponse::InDoubt(why)) => failure = Some(why),
            Err(other) => return Err(other),
        }
    }
    Err(failure.map_or_else(
        || unusable("it has none"),
        |why| NoResponse::NoEffect(format!("the server's reflection failed: {why}")),
    ))
}
