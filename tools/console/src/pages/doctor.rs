//! The findings of `jackdaw doctor`.

use askama::Template;
use axum::Extension;
use jackdaw_admin::doctor::{self, Diagnosis};

use crate::show::{Number, Text};
use crate::visit::{Outcome, Visit};

#[derive(Template)]
#[template(path = "doctor.html")]
struct Doctor<'a> {
    diagnosis: &'a Diagnosis,
    passed: usize,
    incomplete: usize,
}

pub(super) async fn page(Extension(visit): Extension<Visit>) -> Outcome {
    let diagnosis = visit.viewer.diagnosis().await?;
    let count = |outcome| diagnosis.checks.iter().filter(|check| check.outcome == outcome).count();
    let (passed, incomplete) = (count(doctor::Outcome::Passed), count(doctor::Outcome::Unknown));
    visit.page("Doctor", &Doctor { diagnosis: &diagnosis, passed, incomplete })
}
