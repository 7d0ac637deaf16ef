//! Runs one seed in a directory of its own, watches it in real time, and merges its logs.

#![expect(unsafe_code, reason = "the standard library cannot pin a thread, or disable address randomization")]

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use jackdaw_chaos::external::remove_steps;
use jackdaw_simulation::scheduler::{DAY, SECOND, START};
use jackdaw_simulation::{Mapping, THREAD_VARIABLE};

use crate::{Args, Result, plan};

/// The harness writes its findings there, a line for each.
pub(crate) const FINDINGS: &str = "findings";
/// The numbers of the steps that it follows.
pub(crate) const STEPS: &str = "steps";
/// A thread that keeps the baton this long spins, has crashed, or waits in a call that is not simulated.
const WATCHDOG: Duration = Duration::from_secs(30);

/// A process of a simulation. Its paths and environment are the same everywhere, because their lengths affect addresses.
pub(crate) fn simulated(program: &str, thread: usize, log: &Path) -> Result<Command> {
    let (mut command, log) = (Command::new(program), File::options().create(true).append(true).open(log)?);
    command.env_clear().env("LD_PRELOAD", "./preload.so").env(THREAD_VARIABLE, format!("{thread:04}"));
    command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
    Ok(command)
}

/// The cores that this process may use.
pub(crate) fn cores() -> Vec<usize> {
    // SAFETY: zeros are an empty set, and the calls stay within its size.
    unsafe {
        let mut set = std::mem::zeroed();
        assert_eq!(libc::sched_getaffinity(0, size_of_val(&set), &raw mut set), 0, "cannot list the cores");
        (0..libc::CPU_SETSIZE as usize).filter(|core| libc::CPU_ISSET(*core, &set)).collect()
    }
}

/// The children of this thread inherit it all. The baton is cheapest to pass on one core, without preemption by the woken thread.
fn prepare_thread(core: usize) -> Result {
    // SAFETY: as in `cores`. Only the speed depends on the results that are ignored.
    let result = unsafe {
        let mut set = std::mem::zeroed();
        libc::CPU_SET(core, &mut set);
        libc::sched_setaffinity(0, size_of_val(&set), &raw const set);
        libc::sched_setscheduler(0, libc::SCHED_BATCH, &std::mem::zeroed());
        libc::personality(libc::ADDR_NO_RANDOMIZE as _)
    };
    if result < 0 { Err("cannot disable address randomization, on which hash orders depend".into()) } else { Ok(()) }
}

/// Returns a summary of a seed that passes.
pub(crate) fn check(args: &Args, seed: u64, core: usize) -> Result<String> {
    prepare_thread(core)?;
    let mut steps = args.steps.clone().unwrap_or_else(|| (0..plan::draw(seed, args.migration).1.len()).collect());
    let mut run = Run::of(args, seed, &steps, core)?;
    if args.shrink && !run.findings.is_empty() {
        remove_steps(&mut steps, &mut |steps| {
            let shorter =
                Run::of(args, seed, steps, core).inspect_err(|error| eprintln!("cannot shrink: {error}")).ok()?;
            let fails = shorter.kind_of_failure() == run.kind_of_failure();
            if fails {
                run = shorter;
            }
            Some(fails)
        });
        run.findings.push(format!("shrunk to --steps {}", join(&steps)));
    }
    let kept = args.out.join(format!("seed-{seed}"));
    if args.count == 1 {
        print!("{}", run.log);
    }
    if args.twice {
        let replay = Run::of(args, seed, &steps, core)?;
        if replay.summary != run.summary {
            run.findings.push(format!("the replay differs: {}, then {}", run.summary, replay.summary));
            replay.save(&kept.join("replay"))?;
        }
    }
    if run.findings.is_empty() {
        return Ok(run.summary);
    }
    run.save(&kept)?;
    Err(format!("{}; see {}", run.findings.join("; "), kept.display()).into())
}

fn join(steps: &[usize]) -> String {
    Vec::from_iter(steps.iter().map(usize::to_string)).join(",")
}

struct Run {
    summary: String,
    findings: Vec<String>,
    log: String,
    /// None if the workloads did not start.
    history: Option<Vec<u8>>,
}

impl Run {
    fn of(args: &Args, seed: u64, steps: &[usize], core: usize) -> Result<Run> {
        // On tmpfs, the order of a directory's entries depends only on its changes.
        let dir = PathBuf::from(format!("/dev/shm/jackdaw-simulation-{}-{core}", std::process::id()));
        fs::create_dir(&dir)?;
        fs::write(dir.join(STEPS), join(steps))?;
        let run = Run::in_dir(args, seed, &dir);
        fs::remove_dir_all(&dir)?;
        run
    }

    fn in_dir(args: &Args, seed: u64, dir: &Path) -> Result<Run> {
        let program = std::env::current_exe()?;
        let library = program.with_file_name("libjackdaw_simulation_preload.so");
        for (name, target) in [("simulate", &program), ("preload.so", &library), ("jackdaw", &args.binary)] {
            symlink(target.canonicalize().map_err(|error| format!("{}: {error}", target.display()))?, dir.join(name))?;
        }
        let shared = Mapping::create(dir, seed)?;
        let mut harness = simulated("./simulate", 0, &dir.join("harness.log"))?;
        harness
            .args([&seed.to_string(), "--binary=jackdaw"])
            .args(args.migration.then_some("--migration"))
            .args(args.settings.iter().map(|it| format!("--set={it}")));
        let findings = match watch(harness.current_dir(dir).spawn()?, &shared) {
            Ok(()) => fs::read_to_string(dir.join(FINDINGS))?.lines().map(str::to_owned).collect(),
            Err(error) => vec![error.to_string()],
        };
        let summary = shared.try_with(|world| {
            format!(
                "{} simulated seconds, trace {:016x}",
                (world.scheduler.now - START) / SECOND,
                world.scheduler.trace
            )
        });
        let history = fs::read(dir.join("history.jsonl")).ok();
        Ok(Run { summary: summary.unwrap_or_default(), findings, log: merge_logs(dir)?, history })
    }

    /// The first words of the first finding, without its numbers.
    fn kind_of_failure(&self) -> Option<String> {
        self.findings.first().map(|finding| finding.chars().filter(char::is_ascii_alphabetic).take(20).collect())
    }

    fn save(&self, dir: &Path) -> Result {
        fs::create_dir_all(dir)?;
        self.history.iter().try_for_each(|history| fs::write(dir.join("history.jsonl"), history))?;
        Ok(fs::write(dir.join("merged.log"), &self.log)?)
    }
}

fn watch(mut harness: Child, shared: &Mapping) -> Result {
    let (mut passes, mut passed_at) = (0, Instant::now());
    while passed_at.elapsed() < WATCHDOG {
        if let Some(status) = harness.try_wait()? {
            return if status.success() { Ok(()) } else { Err(format!("the harness ended with {status}").into()) };
        }
        std::thread::sleep(Duration::from_millis(20));
        if std::mem::replace(&mut passes, shared.passes.load(Ordering::Relaxed)) != passes {
            passed_at = Instant::now();
        }
    }
    let holder = shared.try_with(|world| {
        let process = world.scheduler.process();
        format!("thread {} of process {process}", world.scheduler.running)
    });
    // Its children end with it.
    harness.kill()?;
    harness.wait()?;
    Err(format!("{} has crashed or kept the baton", holder.as_deref().unwrap_or("the library")).into())
}

/// A line without a time follows the previous one of its log. Only the time of day counts, because a wrong clock is off by whole
/// days.
fn merge_logs(dir: &Path) -> Result<String> {
    let mut lines = Vec::new();
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        let Some(source) = name.strip_suffix(".log") else { continue };
        let mut time = jiff::Timestamp::UNIX_EPOCH;
        for mut line in String::from_utf8_lossy(&fs::read(dir.join(&name))?).lines() {
            if let Some((Ok(logged), rest)) = line.split_once(' ').map(|(first, rest)| (first.parse(), rest)) {
                (time, line) = (logged, rest);
            }
            lines.push((time, format!("{} {source:7} {line}\n", time.strftime("%M:%S%.6f"))));
        }
    }
    lines.sort_by_key(|(time, _)| time.as_nanosecond() % i128::from(DAY));
    Ok(lines.into_iter().map(|(_, line)| line).collect())
}
