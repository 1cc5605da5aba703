//! Child processes that exit together with the harness.
//!
//! Leaked servers would disturb the next run, so [`Child`] kills its process group on drop, also after a panic, and the
//! kernel kills the child if the harness itself is killed (`PDEATHSIG`). Output goes to a file, since an unread pipe
//! would block the child.

use std::ffi::OsString;
use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal};

/// Interval at which a condition is checked while waiting for it.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Interval between the readiness probes of a server.
const PROBE_INTERVAL: Duration = Duration::from_millis(20);

/// A program to be started.
#[derive(Debug, Clone)]
pub struct Program {
    /// Path of the executable, or its name in `PATH`.
    pub path: PathBuf,
    /// Arguments without the name of the program.
    pub arguments: Vec<OsString>,
    /// The complete environment, except for `PATH`, `HOME` and `TMPDIR`, which are inherited. Other variables of the
    /// caller must not influence a server.
    pub environment: Vec<(String, String)>,
    /// Working directory, which must exist. It should be otherwise empty, since a server loads any `.env` file in it.
    pub directory: PathBuf,
    /// File to which stdout and stderr are appended.
    pub output: PathBuf,
}

/// A child process in its own process group, running or exited. It is killed on drop.
#[derive(Debug)]
pub struct Child {
    inner: std::process::Child,
    output: PathBuf,
    /// Length of the output file before this start. Output before that position belongs to earlier starts.
    output_from: u64,
}

impl Program {
    /// Describes a program without environment variables, whose output goes to the file `log` in `directory`.
    pub fn new(path: impl Into<PathBuf>, arguments: &[&str], directory: &Path, log: &str) -> Self {
        Self {
            path: path.into(),
            arguments: arguments.iter().map(Into::into).collect(),
            environment: Vec::new(),
            directory: directory.to_owned(),
            output: directory.join(log),
        }
    }

    /// Starts the program. See [`Child::spawn`] for the threads that may call this.
    pub fn start(&self) -> io::Result<Child> {
        let mut command = Command::new(&self.path);
        command
            .args(&self.arguments)
            .env_clear()
            .current_dir(&self.directory);
        for name in ["PATH", "HOME", "TMPDIR"] {
            if let Some(value) = std::env::var_os(name) {
                command.env(name, value);
            }
        }
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        Child::spawn(command, &self.output)
    }
}

/// Asks the kernel to kill the child when the thread that started it ends.
fn kill_on_parent_exit(command: &mut Command) {
    #[expect(
        unsafe_code,
        reason = "the only way to set PDEATHSIG before exec; one system call, which is \
                                    async-signal-safe, takes no lock and allocates nothing"
    )]
    // SAFETY: the closure runs between fork and exec, and makes a single prctl call.
    unsafe {
        command.pre_exec(|| {
            rustix::process::set_parent_process_death_signal(Some(Signal::KILL)).map_err(io::Error::from)
        });
    }
}

impl Child {
    /// Starts a command, and appends its stdout and stderr to the file `log`.
    ///
    /// IMPORTANT: the calling thread must live as long as the run, as the main thread or a runtime worker does, but
    /// not one of `spawn_blocking`. The kernel kills the child when the thread that started it ends.
    pub fn spawn(mut command: Command, log: &Path) -> io::Result<Self> {
        let output = OpenOptions::new().create(true).append(true).open(log)?;
        let output_from = output.metadata()?.len();
        command.process_group(0).stdin(Stdio::null());
        command.stdout(output.try_clone()?).stderr(output);
        kill_on_parent_exit(&mut command);
        let inner = command.spawn().map_err(|error| {
            let path = command.get_program().display();
            io::Error::new(error.kind(), format!("failed to start {path}: {error}"))
        })?;
        Ok(Self {
            inner,
            output: log.to_owned(),
            output_from,
        })
    }

    /// Process ID, which is also the process group ID.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.inner.id()
    }

    /// Sends a signal to the entire process group. Does nothing if the child has exited, since its PID may have been
    /// reused.
    pub fn signal(&mut self, signal: Signal) -> io::Result<()> {
        if self.inner.try_wait()?.is_some() {
            return Ok(());
        }
        let Some(pid) = i32::try_from(self.inner.id()).ok().and_then(Pid::from_raw) else {
            return Ok(());
        };
        match rustix::process::kill_process_group(pid, signal) {
            Ok(()) | Err(rustix::io::Errno::SRCH) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    /// Sends SIGKILL and waits for the child to exit.
    pub fn kill(&mut self) -> io::Result<ExitStatus> {
        self.signal(Signal::KILL)?;
        self.inner.wait()
    }

    /// Sends SIGTERM and waits for at most `timeout`. Returns `None` if the child has not exited by then.
    pub fn terminate(&mut self, timeout: Duration) -> io::Result<Option<ExitStatus>> {
        self.signal(Signal::TERM)?;
        self.wait_with_timeout(timeout)
    }

    /// Returns the exit status if the child has exited.
    pub fn exit_status(&mut self) -> io::Result<Option<ExitStatus>> {
        self.inner.try_wait()
    }

    /// Waits up to `timeout` for the child to exit. This blocks the thread.
    pub fn wait_with_timeout(&mut self, timeout: Duration) -> io::Result<Option<ExitStatus>> {
        let deadline = Instant::now() + timeout;
        loop {
            if let Some(status) = self.inner.try_wait()? {
                return Ok(Some(status));
            }
            if Instant::now() >= deadline {
                return Ok(None);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Like [`Child::wait_with_timeout`], without blocking the thread.
    pub async fn wait_for_exit(&mut self, timeout: Duration) -> io::Result<Option<ExitStatus>> {
        let deadline = Instant::now() + timeout;
        while self.exit_status()?.is_none() && Instant::now() < deadline {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        self.exit_status()
    }

    /// Returns an error with the end of the output if the child has exited.
    pub fn ensure_running(&mut self) -> anyhow::Result<()> {
        let Some(status) = self.exit_status()? else {
            return Ok(());
        };
        let (status, output) = (describe_exit_status(status), last_log_lines(&self.output()));
        anyhow::bail!("the process exited ({status}); output:\n{output}")
    }

    /// Repeats `probe` until it succeeds. Its inner error says why the server is not ready yet. Fails after `timeout`,
    /// when the child exits, or with the outer error of a probe.
    pub async fn wait_until_ready<F: Future<Output = anyhow::Result<Result<(), String>>>>(
        &mut self,
        timeout: Duration,
        mut probe: impl FnMut() -> F,
    ) -> anyhow::Result<()> {
        let deadline = Instant::now() + timeout;
        loop {
            self.ensure_running()?;
            let Err(reason) = probe().await? else {
                return Ok(());
            };
            if Instant::now() >= deadline {
                let (seconds, output) = (timeout.as_secs(), last_log_lines(&self.output()));
                anyhow::bail!("not ready within {seconds} s ({reason}); output:\n{output}");
            }
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    }

    /// Output of the process since it was last started; empty if there is none yet. Invalid UTF-8 is replaced.
    #[must_use]
    pub fn output(&self) -> String {
        let bytes = fs::read(&self.output).unwrap_or_default();
        let from = usize::try_from(self.output_from)
            .unwrap_or(usize::MAX)
            .min(bytes.len());
        String::from_utf8_lossy(&bytes[from..]).into_owned()
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        let _ = self.kill();
    }
}

/// The last lines of a log.
#[must_use]
pub fn last_log_lines(text: &str) -> String {
    const LOG_TAIL_LINES: usize = 40;
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(LOG_TAIL_LINES)..].join("\n")
}

/// Describes an exit status: `exit code 1`, `signal 9`.
#[must_use]
pub fn describe_exit_status(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(signal)) => format!("signal {signal}"),
        (None, None) => "ended".to_owned(),
    }
}

/// A scratch directory in `parent`, or in the system's temporary directory. It is deleted on drop, unless it is kept.
#[derive(Debug)]
pub struct ScratchDir {
    path: PathBuf,
    kept: bool,
}

impl ScratchDir {
    /// Creates `<parent>/<name>-<process id>-<number>`.
    pub fn new(parent: Option<&Path>, name: &str) -> io::Result<Self> {
        let parent = parent.map_or_else(std::env::temp_dir, Path::to_path_buf);
        fs::create_dir_all(&parent)?;
        for number in 0..10_000_u32 {
            let path = parent.join(format!("{name}-{}-{number}", std::process::id()));
            match fs::create_dir(&path) {
                Ok(()) => {
                    return Ok(Self {
                        path: path.canonicalize()?,
                        kept: false,
                    });
                }
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
                Err(error) => return Err(error),
            }
        }
        Err(io::Error::new(
            io::ErrorKind::AlreadyExists,
            "this process already has 10,000 scratch directories",
        ))
    }

    /// Path of the directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Keeps the directory for later inspection.
    pub fn keep(&mut self) {
        self.kept = true;
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        if !self.kept {
            let _ = fs::remove_dir_all(&self.path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell_program(scratch: &ScratchDir, script: &str) -> Program {
        Program {
            environment: vec![("GREETING".into(), "hello".into())],
            ..Program::new("/bin/sh", &["-c", script], scratch.path(), "out.log")
        }
    }

    #[test]
    fn dropping_child_kills_process_group() {
        let scratch = ScratchDir::new(None, "loadtest-process").expect("scratch");
        let child = shell_program(&scratch, "sleep 600 & echo $!; wait")
            .start()
            .expect("starts");
        let deadline = Instant::now() + Duration::from_secs(10);
        let grandchild = loop {
            if let Ok(pid) = child.output().trim().parse::<u32>() {
                break pid;
            }
            assert!(Instant::now() < deadline, "the shell said nothing");
            std::thread::yield_now();
        };
        drop(child);
        // The killed process remains a zombie until init reaps it. The states `Z` and `X` both mean that it has exited.
        while let Ok(stat) = fs::read_to_string(format!("/proc/{grandchild}/stat")) {
            if stat
                .rsplit_once(')')
                .is_some_and(|(_, rest)| rest.trim_start().starts_with(['Z', 'X']))
            {
                break;
            }
            assert!(Instant::now() < deadline, "grandchild {grandchild} lives on");
            std::thread::yield_now();
        }
    }

    #[test]
    fn output_excludes_earlier_starts() {
        let scratch = ScratchDir::new(None, "loadtest-process").expect("scratch");
        let mut first = shell_program(&scratch, "echo $GREETING; exit 3")
            .start()
            .expect("starts");
        let status = first
            .wait_with_timeout(Duration::from_secs(10))
            .expect("waits")
            .expect("ends");
        assert_eq!(
            (first.output().as_str(), describe_exit_status(status).as_str()),
            ("hello\n", "exit code 3")
        );
        let mut second = shell_program(&scratch, "echo again").start().expect("starts");
        second
            .wait_with_timeout(Duration::from_secs(10))
            .expect("waits")
            .expect("ends");
        assert_eq!(second.output(), "again\n");
    }
}
