//! Programs that take some input and end, such as the commands of `jackdaw`.

use std::io::Write;
use std::process::{Child, Command, Stdio};

/// How a program ended, and what it printed.
#[derive(Debug)]
pub struct Ended {
    pub code: i32,
    pub out: String,
    pub err: String,
}

impl Ended {
    #[track_caller]
    pub fn expect(self, code: i32) -> Ended {
        assert_eq!(self.code, code, "stdout:\n{}\nstderr:\n{}", self.out, self.err);
        self
    }
}

/// Runs a program that reads `input`.
pub fn run(command: &mut Command, input: &str) -> Ended {
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    finish(command.spawn().unwrap(), input)
}

/// Gives a program that runs the rest of its input, and waits for its end.
pub fn finish(mut child: Child, input: &str) -> Ended {
    if let Some(mut stdin) = child.stdin.take() {
        // One that reads no input may be gone before all of it is written.
        let _ = stdin.write_all(input.as_bytes());
    }
    let output = child.wait_with_output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    Ended { code: output.status.code().unwrap(), out: text(output.stdout), err: text(output.stderr) }
}
