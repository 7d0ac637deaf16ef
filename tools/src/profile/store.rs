//! The directory of profiles: `NAME.properties` has the client properties of each, and `current` the name of the selected one.

use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::PathBuf;

use jackdaw_client::registry::URL_PROPERTY;
use jackdaw_terminal::input_file;
use jackdaw_terminal::output::{self, CliError};

pub(super) const SERVERS: &str = "bootstrap.servers";
const SUFFIX: &str = ".properties";
const CURRENT: &str = "current";

/// The addresses of a profile, and its file.
pub(super) struct Profile {
    pub(super) path: PathBuf,
    pub(super) servers: Vec<String>,
    pub(super) registry: Option<String>,
}

fn directory() -> Result<PathBuf, CliError> {
    let variable = |name: &str| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
    match variable("XDG_CONFIG_HOME").or_else(|| Some(variable("HOME")?.join(".config"))) {
        Some(base) => Ok(base.join("jackdaw/profiles")),
        None => Err(CliError::Usage("profiles need a directory: set HOME or XDG_CONFIG_HOME".to_owned())),
    }
}

fn is_name(text: &str) -> bool {
    text.starts_with(char::is_alphanumeric) && text.chars().all(|it| it.is_alphanumeric() || "._-".contains(it))
}

fn path(name: &str) -> Result<PathBuf, CliError> {
    if !is_name(name) {
        let rule = "begin with a letter or digit, and use only those, '.', '_' and '-'";
        return Err(CliError::Usage(format!("the profile name {name:?} is invalid: {rule}")));
    }
    Ok(directory()?.join(format!("{name}{SUFFIX}")))
}

/// The file of a profile that exists.
pub(super) fn find(name: &str) -> Result<PathBuf, CliError> {
    let path = path(name)?;
    if let Ok(false) = path.try_exists() {
        let fix = "see `jackdaw profile list`, or select none with `jackdaw profile clear`";
        return Err(CliError::Usage(format!("profile {name} does not exist: {fix}")));
    }
    Ok(path)
}

pub(super) fn read(name: &str) -> Result<Profile, CliError> {
    let path = find(name)?;
    let properties = jackdaw_client::read_properties(&path).map_err(CliError::Usage)?;
    let get = |key: &str| properties.get(key).map(|value| value.trim()).filter(|value| !value.is_empty());
    let list = get(SERVERS).unwrap_or_default();
    let servers = list.trim_end_matches(',').split(',').map(output::address).collect::<Result<_, _>>();
    let servers = servers.map_err(|error| {
        CliError::Usage(format!("{}: {SERVERS}={list}: {error}; write HOST:PORT,HOST:PORT", path.display()))
    })?;
    Ok(Profile { path, servers, registry: get(URL_PROPERTY).map(str::to_owned) })
}

/// The names of all profiles, sorted.
pub(super) fn names() -> Result<Vec<String>, CliError> {
    let directory = directory()?;
    let entries = match fs::read_dir(&directory).and_then(|entries| entries.collect::<io::Result<Vec<_>>>()) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        entries => entries.map_err(CliError::io(format!("cannot read {}", directory.display())))?,
    };
    let names = entries.iter().filter_map(|entry| Some(entry.file_name().to_str()?.strip_suffix(SUFFIX)?.to_owned()));
    let mut names: Vec<String> = names.filter(|name| is_name(name)).collect();
    names.sort();
    Ok(names)
}

/// Writes a new profile that only its owner can read, and returns its path.
pub(super) fn create(name: &str, text: &str) -> Result<PathBuf, CliError> {
    let path = path(name)?;
    if path.exists() {
        return Err(CliError::Failed(format!("profile {name} already exists: delete it, or edit {}", path.display())));
    }
    let created = DirBuilder::new().recursive(true).mode(0o700).create(directory()?);
    let file = created.and_then(|()| File::options().write(true).create_new(true).mode(0o600).open(&path));
    let written = file.and_then(|mut file| file.write_all(text.as_bytes()));
    written.map_err(CliError::io(format!("cannot write {}", path.display())))?;
    Ok(path)
}

pub(super) fn delete(name: &str) -> Result<(), CliError> {
    let path = find(name)?;
    fs::remove_file(&path).map_err(CliError::io(format!("cannot delete {}", path.display())))
}

/// The selected profile. There is none if the user has no home directory, or cannot enter it.
pub(super) fn current() -> Result<Option<String>, CliError> {
    let Some(path) = directory().ok().map(|it| it.join(CURRENT)).filter(|it| it.exists()) else { return Ok(None) };
    Ok(Some(input_file::read(&path)?.trim().to_owned()).filter(|name| !name.is_empty()))
}

pub(super) fn set_current(name: Option<&str>) -> Result<(), CliError> {
    let path = directory()?.join(CURRENT);
    // A concurrent command must not find an empty file, and then connect to the default address.
    let temporary = path.with_extension(std::process::id().to_string());
    let result = match name {
        Some(name) => fs::write(&temporary, format!("{name}\n")).and_then(|()| fs::rename(&temporary, &path)),
        None if path.exists() => fs::remove_file(&path),
        None => Ok(()),
    };
    result.map_err(CliError::io(format!("cannot change {}", path.display())))
}
