//! The format of `common.json5` and of the files in `scenarios/`.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::LazyLock;

use serde::Deserialize;
use serde::de::DeserializeOwned;

/// Relative to the package, in whose directory a test runs.
const DIRECTORY: &str = "tests/cargo/amplification";

pub(crate) static COMMON: LazyLock<Common> = LazyLock::new(|| load(&Path::new(DIRECTORY).join("common.json5")));

/// The values of fields, each by the end of its path: `topics.name` matches `markers.topics.name`. The longest match applies.
///
/// | value | meaning |
/// |---|---|
/// | none | 0, the field's name followed by `%`, or one entry |
/// | `null`, `[]` | null or empty, except in the cases that inflate this field or a part of it |
/// | a number, for an array | that many distinct entries |
/// | `[...]` | these entries; that of a structure has values for its fields |
/// | `{embed: NAME}`, for bytes | a structure with fields of its own: see `Shape::embedded` |
/// | `"=TEXT"` | a text that is never inflated, such as a key that gives its value a meaning |
/// | `"$NAME"` | a value of the session, or with `$Api.field` the first such field of that API's last response; never inflated |
///
/// In a text, `#` is the number of the case, `@` that of a member of a crowd, and `%` that of a distinct entry (nothing for
/// the first). Equal texts become long together, in all requests of a case.
pub(crate) type Fields = serde_json::Map<String, serde_json::Value>;

/// What all scenarios share. The file describes each field.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Common {
    pub(crate) limits: Limits,
    budgets: BTreeMap<String, Budget>,
    pub(crate) paddings: Vec<Padding>,
    pub(crate) entries: Vec<usize>,
    pub(crate) settings: BTreeMap<String, String>,
    pub(crate) fields: Fields,
    pub(crate) requests: BTreeMap<String, Request>,
    pub(crate) observers: BTreeMap<String, Vec<String>>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Limits {
    pub(crate) peak: Limit,
    pub(crate) retained: Limit,
    pub(crate) response: Limit,
    pub(crate) log: Limit,
    pub(crate) observer: Limit,
}

/// Bytes that requests may cost.
#[derive(Clone, Copy, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Limit {
    per_byte: usize,
    per_entry: usize,
    fixed: usize,
}

impl Limit {
    pub(crate) fn of(self, bytes: usize, entries: usize) -> usize {
        self.per_byte * bytes + self.per_entry * entries + self.fixed
    }
}

/// The length of a long string, and the character that fills it.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq)]
pub(crate) struct Padding(pub(crate) usize, pub(crate) char);

/// A request that prepares or reads state.
#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Request {
    pub(crate) api: String,
    /// The newest by default.
    pub(crate) version: Option<i16>,
    pub(crate) fields: Fields,
    /// Tagged fields that the shape does not have.
    pub(crate) tags: Vec<(i32, String)>,
    /// It is repeated until this field of the response is not zero.
    pub(crate) until: Option<String>,
}

/// How an API is tested. Its name is that of the API, or `Api::variant`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Scenario {
    /// Broker settings.
    pub(crate) settings: BTreeMap<String, String>,
    /// Whether each case has a new connection to the SASL listener.
    pub(crate) sasl: bool,
    /// The requests that prepare a second cluster, whose address is `$source`.
    pub(crate) source: Vec<String>,
    /// The requests that prepare the broker, once.
    pub(crate) setup: Vec<String>,
    /// The requests before the tested one in each case. Their strings become long too.
    pub(crate) given: Vec<String>,
    /// The requests after it.
    pub(crate) then: Vec<String>,
    /// The request whose values the tested one has, unless `fields` overrides them.
    pub(crate) like: Option<String>,
    pub(crate) fields: Fields,
    /// By default the newest, and each older one with a string or an array that no newer one has.
    pub(crate) versions: Vec<i16>,
    /// The error code with which the handler ends after it has done its work.
    pub(crate) error: i16,
    /// For a variant: the only array that is inflated, without long texts.
    pub(crate) only: Option<String>,
    /// Overrides the common numbers of entries.
    pub(crate) entries: Option<Vec<usize>>,
    /// The request is the large case already, and is not inflated.
    pub(crate) as_is: bool,
    /// For each text with `@`: this many members send it long, and then one more sends the plain request.
    pub(crate) crowd: usize,
    /// The names of the limits that bound some of its costs instead of the request's size.
    pub(crate) budgets: Vec<String>,
    /// The lists of observers that can see what the request stores. An API without a scenario has `all`.
    pub(crate) observers: Vec<String>,
}

/// What a named budget adds to the limits.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Budget {
    /// It applies to the cases and observers whose descriptions contain all of these.
    when: Vec<String>,
    pub(crate) peak: Limit,
    pub(crate) retained: Limit,
    pub(crate) response: Limit,
    pub(crate) log: Limit,
    pub(crate) observer: Limit,
}

impl Scenario {
    pub(crate) fn budgets_of(&self, subject: &str) -> impl Iterator<Item = &Budget> {
        self.budgets
            .iter()
            .map(|name| &COMMON.budgets[name])
            .filter(move |budget| budget.when.iter().all(|part| subject.contains(part)))
    }
}

/// A request of `common.json5`, or else the default request of the API with this name.
pub(crate) fn request(name: &str) -> Request {
    COMMON.requests.get(name).cloned().unwrap_or_else(|| Request { api: name.to_owned(), ..Request::default() })
}

pub(crate) fn load_all() -> BTreeMap<String, Scenario> {
    let files = std::fs::read_dir(Path::new(DIRECTORY).join("scenarios")).unwrap();
    files.flat_map(|file| load::<BTreeMap<String, Scenario>>(&file.unwrap().path())).collect()
}

fn load<T: DeserializeOwned>(path: &Path) -> T {
    let text = std::fs::read_to_string(path).unwrap();
    json5::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}
