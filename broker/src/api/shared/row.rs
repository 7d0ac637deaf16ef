//! A row of the table of APIs: versions, listeners, permissions, and the function that serves a request.

use bytes::Bytes;
use jackdaw_broker_core::metadata::features::Feature;
use jackdaw_protocol::messages::{ListOffsetsRequest, OffsetCommitRequest, Request};
use jackdaw_security::acl::{Operation, ResourceType};

use super::context::{Context, Serving};
use super::forward::{Forwarded, gave_way, serve_or_forward};
use super::handler::{Handler, Served, serve};
use crate::net::Outgoing;

/// An operation on resources of a type.
pub type Right = (Operation, ResourceType);

/// One row of the table.
pub struct Row {
    /// API key.
    pub key: i16,
    /// Name, for logs and metrics.
    pub name: &'static str,
    /// Lowest version served.
    pub min: i16,
    /// Highest version served.
    pub max: i16,
    /// Lowest version named in ApiVersions.
    pub advertised_min: i16,
    /// Where it is served.
    pub scope: Scope,
    /// Whether only the active controller decides, and other brokers pass it on.
    pub is_forwarded: bool,
    /// What it asks for, of the resources that a request names or of the cluster; which of it, depends on the request. None
    /// until somebody has thought about it.
    pub rights: Option<&'static [Right]>,
    /// Whether its future may change state, so that later requests of the connection have to wait for its response.
    pub(crate) is_exclusive: bool,
    /// Whether its future holds a copy of stored state, which can be far larger than the request. Such a response is encoded
    /// and counted as unread before its turn. Other futures grow only with their requests, or read when they are polled.
    pub(crate) is_eager: bool,
    /// Whether that copy can cover any number of groups or transactions. If such a response is queued after another, later
    /// requests wait until it is counted.
    pub(crate) is_listing: bool,
    /// Whether its work grows with the stored state, and not only with the request. It then runs off the request workers.
    pub(crate) is_scan: bool,
    /// Whether this build supports the feature that the API belongs to. Otherwise it is neither advertised nor served.
    pub(crate) is_supported: bool,
    pub(crate) request_header_version: fn(i16) -> i16,
    pub(crate) gave_way: GaveWay,
    pub(crate) work: Work,
}

/// On which listeners an API is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Those for clients and brokers.
    Clients,
    /// The controller's.
    Controller,
    /// All.
    Everywhere,
}

impl Scope {
    /// Whether a listener that serves so takes requests of this scope.
    pub(crate) fn is_served(self, serving: Serving) -> bool {
        match self {
            Scope::Clients => serving == Serving::Clients,
            Scope::Controller => serving == Serving::Controller,
            Scope::Everywhere => true,
        }
    }
}

/// Guards, decodes and handles one request body.
pub type Serve = fn(&Context<'_>, i32, Bytes, &mut Outgoing) -> Served;

/// Whether the body of a controller's answer, of that version, says that another controller is to be asked.
pub(crate) type GaveWay = fn(i16, &Bytes) -> bool;

/// How requests of an API are worked on.
pub(crate) enum Work {
    /// One by one.
    Each(Serve),
    /// Those that arrived together, together: see [`ProduceRun`](crate::api::produce::ProduceRun).
    InRuns,
}

pub(crate) const fn row<H: Handler>(name: &'static str) -> Row {
    Row {
        key: H::KEY,
        name,
        min: H::MIN,
        max: H::MAX,
        advertised_min: H::ADVERTISED_MIN,
        scope: Scope::Clients,
        is_forwarded: false,
        is_exclusive: false,
        is_eager: false,
        is_listing: false,
        is_scan: false,
        is_supported: true,
        rights: None,
        request_header_version: H::header_version,
        gave_way: |_, _| false,
        work: Work::Each(serve::<H>),
    }
}

/// The row of an API that only the controller decides: any broker takes its requests and passes them on.
pub(crate) const fn forwarded_row<H: Forwarded>(name: &'static str) -> Row {
    let work = Work::Each(serve_or_forward::<H>);
    Row {
        scope: Scope::Everywhere,
        is_forwarded: true,
        is_exclusive: true,
        gave_way: gave_way::<H>,
        work,
        ..row::<H>(name)
    }
}

impl Row {
    pub(crate) const fn served_on(self, scope: Scope) -> Row {
        Row { scope, ..self }
    }

    /// For an API that encodes its responses itself.
    pub(crate) const fn served_by(self, serve: Serve) -> Row {
        Row { work: Work::Each(serve), ..self }
    }

    pub(crate) const fn exclusive(self) -> Row {
        Row { is_exclusive: true, ..self }
    }

    pub(crate) const fn eager(self) -> Row {
        Row { is_eager: true, ..self }
    }

    pub(crate) const fn eager_listing(self) -> Row {
        Row { is_listing: true, ..self.eager().scan() }
    }

    pub(crate) const fn scan(self) -> Row {
        Row { is_scan: true, ..self }
    }

    /// For an API of a feature. Its handler checks the cluster's level with [`Context::check_feature`].
    pub(crate) const fn of_feature(self, feature: &Feature) -> Row {
        Row { is_supported: feature.is_supported(), ..self }
    }

    /// What the API asks for; nothing means that everybody may use it.
    pub(crate) const fn asks(self, rights: &'static [Right]) -> Row {
        Row { rights: Some(rights), ..self }
    }

    /// Whether later requests of the connection have to wait for the response to a request of this version.
    pub(crate) fn is_exclusive_in(&self, version: i16) -> bool {
        // The future of OffsetCommit 0 may relay the commit to the coordinator.
        self.is_exclusive || version == 0 && self.key == OffsetCommitRequest::KEY
    }

    /// Whether a request waits until the earlier responses of its connection are ready. Java consumers replace the high watermark
    /// of a Fetch response with the end offset of a later ListOffsets response, and Streams stalls if that one is older.
    pub(crate) fn follows_responses(&self) -> bool {
        self.key == ListOffsetsRequest::KEY
    }

    /// What guards, decodes and handles one request body; none for requests that are collected in a
    /// [`ProduceRun`](crate::api::produce::ProduceRun).
    pub fn each(&self) -> Option<Serve> {
        match self.work {
            Work::Each(serve) => Some(serve),
            Work::InRuns => None,
        }
    }
}
