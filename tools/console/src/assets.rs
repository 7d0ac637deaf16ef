//! The style sheets, scripts and images, which are compiled into the binary.

use std::hash::{DefaultHasher, Hash, Hasher};

use axum::extract::Path;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_NONE_MATCH};
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};

const CSS: &str = "text/css; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";

const ASSETS: [(&str, &str, &str); 12] = [
    ("console.css", CSS, include_str!("../assets/console.css")),
    ("messages.css", CSS, include_str!("../assets/messages.css")),
    ("record-form.css", CSS, include_str!("../assets/record-form.css")),
    ("console.js", SCRIPT, include_str!("../assets/console.js")),
    ("forms.js", SCRIPT, include_str!("../assets/forms.js")),
    ("messages.js", SCRIPT, include_str!("../assets/messages.js")),
    ("charts.js", SCRIPT, include_str!("../assets/charts.js")),
    ("theme.js", SCRIPT, include_str!("../assets/theme.js")),
    ("logo.svg", "image/svg+xml", include_str!("../assets/logo.svg")),
    ("uplot.css", CSS, include_str!("../assets/uplot/uPlot.min.css")),
    ("uplot.js", SCRIPT, include_str!("../assets/uplot/uPlot.iife.min.js")),
    ("uplot-license.txt", "text/plain; charset=utf-8", include_str!("../assets/uplot/LICENSE")),
];

/// Serves an asset. Browsers revalidate their copy, so an upgrade takes effect at once.
pub(crate) async fn serve(Path(name): Path<String>, request: HeaderMap) -> Response {
    let Some((_, content_type, content)) = ASSETS.into_iter().find(|(known, ..)| *known == name) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    let mut hasher = DefaultHasher::new();
    content.hash(&mut hasher);
    let tag = format!("\"{:x}\"", hasher.finish());
    let headers = [(CONTENT_TYPE, content_type), (CACHE_CONTROL, "no-cache"), (ETAG, tag.as_str())];
    match request.get(IF_NONE_MATCH).is_some_and(|cached| cached == tag.as_str()) {
        true => (StatusCode::NOT_MODIFIED, headers).into_response(),
        false => (headers, content).into_response(),
    }
}
