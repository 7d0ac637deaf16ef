//! Distinguishes the requests of a user from those with which a page refreshes itself.

use axum::Extension;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;

use crate::visit::Visit;

/// `load` in `console.js` sends it.
const HEADER: &str = "x-refresh";

/// A user who opens a page may have just received a permission, so only refreshes rely on earlier denials.
pub(super) async fn retry_denied(Extension(visit): Extension<Visit>, request: Request, next: Next) -> Response {
    if !request.headers().contains_key(HEADER) {
        visit.viewer.forget_denials();
    }
    next.run(request).await
}
