//! The `jackdaw` binary.

#[cfg(target_env = "gnu")]
mod resolver;

use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};
use std::{env, io};

use jackdaw_security::sasl::kerberos;

const KRB5_CONFIG: &str = "KRB5_CONFIG";

fn main() -> ExitCode {
    #[cfg(target_env = "gnu")]
    resolver::use_built_in_sources_if_static();
    if let Err(error) = apply_krb5_option() {
        eprintln!("jackdaw: warning: cannot apply -Djava.security.krb5.conf: {error}; set {KRB5_CONFIG} instead");
    }
    jackdaw::run_with_commit(jackdaw_commit::commit!())
}

/// Passes `-Djava.security.krb5.conf` on to the Kerberos library, which reads only the environment. Safe code cannot change its own
/// environment, so the process executes itself again.
fn apply_krb5_option() -> io::Result<()> {
    if env::var_os(KRB5_CONFIG).is_some() {
        return Ok(());
    }
    let variables =
        env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    let Some(path) = kerberos::config_file_in(&variables.collect()) else { return Ok(()) };
    let mut arguments = env::args_os();
    let name = arguments.next().unwrap_or_default();
    Err(Command::new(env::current_exe()?).arg0(name).args(arguments).env(KRB5_CONFIG, path).exec())
}
