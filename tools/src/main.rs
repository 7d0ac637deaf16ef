//! The `jackdaw` binary.

fn main() -> std::process::ExitCode {
    jackdaw::run()
}
