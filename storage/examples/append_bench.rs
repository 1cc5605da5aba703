//! Benchmarks log appends: entries per second and CPU time per entry at several batch sizes. One mode uses the real log
//! writer (queue, merge, checks, one fjall batch, one fdatasync, completion). The baseline writes the same records in
//! the same batches with the same settings directly to fjall from the calling thread. The modes alternate, so that
//! background load affects both equally.
//!
//! `cargo run --release -p storage --example append_bench [FOLDER] [SECONDS] [BATCH ...]`
//!
//! The RSS is that of the entire process after the round. To measure the memory of one mode, pass one batch size and
//! read the first line.

#![expect(clippy::print_stdout, reason = "this benchmark is a command-line tool")]

use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use bytes::{BufMut, Bytes, BytesMut};
use raft::{
    Checksum, Configuration, Entry, EntryId, EntryKind, Incarnation, Index, Member, NodeId, Persist, Term,
    Token,
};
use storage::{ClusterId, DataDir, Options, WriterEvent, codec};

const PAYLOAD_BYTES: usize = 256;

/// Number of rounds per mode and batch size.
const ROUNDS: usize = 2;

type BenchResult<T> = Result<T, Box<dyn std::error::Error>>;

fn main() -> BenchResult<()> {
    let mut arguments = std::env::args().skip(1);
    let dir = arguments
        .next()
        .map_or_else(|| PathBuf::from("append_bench.data"), PathBuf::from);
    let seconds = arguments.next().map_or(Ok(2), |text| text.parse())?;
    let mut batches = arguments
        .map(|text| text.parse())
        .collect::<Result<Vec<usize>, _>>()?;
    if batches.is_empty() {
        batches = vec![1, 8, 64, 512];
    }
    println!(
        "{PAYLOAD_BYTES} B entries, {seconds} s each, in {}",
        dir.display()
    );
    println!("mode    batch   entries/s    syncs/s   CPU us/entry   RSS MiB");
    for batch in batches {
        let mut cost = [f64::INFINITY; 2];
        for round in 0..2 * ROUNDS {
            let _ = std::fs::remove_dir_all(&dir);
            let mode = [Mode::Writer, Mode::Fjall][round % 2];
            let spent = run(&dir, mode, batch, Duration::from_secs(seconds))?;
            cost[round % 2] = cost[round % 2].min(spent);
        }
        println!(
            "ratio   {batch:5}  CPU {:.2}, best of {ROUNDS}",
            cost[0] / cost[1]
        );
    }
    std::fs::remove_dir_all(&dir)?;
    Ok(())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    /// Appends through the log writer.
    Writer,
    /// Appends directly to fjall, as the baseline.
    Fjall,
}

/// Runs one round. Returns the CPU time per entry, in microseconds.
fn run(dir: &Path, mode: Mode, batch: usize, duration: Duration) -> BenchResult<f64> {
    let (mut append, mut last) = match mode {
        Mode::Writer => log_writer_appender(dir)?,
        Mode::Fjall => fjall_baseline(dir)?,
    };
    let payload = Bytes::from(vec![0x5a; PAYLOAD_BYTES]);
    let (started, cpu) = (Instant::now(), cpu_time()?);
    let (mut entries, mut syncs) = (0u64, 0u64);
    while started.elapsed() < duration {
        let batch = (0..batch)
            .map(|_| next_entry(&mut last, &payload))
            .collect::<Vec<_>>();
        entries += batch.len() as u64;
        syncs += 1;
        append(batch)?;
    }
    let (elapsed, cpu) = (started.elapsed().as_secs_f64(), cpu_time()? - cpu);
    let cost = cpu.as_secs_f64() * 1e6 / entries as f64;
    println!(
        "{:6} {batch:6} {:11.0} {:10.0} {cost:14.2} {:9.1}",
        match mode {
            Mode::Writer => "writer",
            Mode::Fjall => "fjall",
        },
        entries as f64 / elapsed,
        syncs as f64 / elapsed,
        rss_mib()?
    );
    Ok(cost)
}

type AppendFn = Box<dyn FnMut(Vec<Entry>) -> BenchResult<()>>;

fn log_writer_appender(dir: &Path) -> BenchResult<(AppendFn, (EntryId, Checksum))> {
    init_data_dir(dir)?;
    let opened = DataDir::open(dir)?.start(Options::default())?;
    let (done, completions) = mpsc::channel();
    let handle = opened.writer.start(move |completion| {
        if let WriterEvent::Persisted { token, .. } = completion {
            let _ = done.send(token);
        }
    })?;
    let last = (opened.recovered.last, opened.recovered.last_checksum);
    let mut token = Token(0);
    let append = move |entries| {
        token = Token(token.0 + 1);
        handle.submit(Persist {
            token,
            entries,
            ..Persist::default()
        });
        completions.recv()?;
        Ok(())
    };
    Ok((Box::new(append), last))
}

/// The baseline: fjall with the settings and keyspaces of the log, but without the log writer.
fn fjall_baseline(dir: &Path) -> BenchResult<(AppendFn, (EntryId, Checksum))> {
    let db = fjall::Database::builder(dir)
        .journal_compression(fjall::CompressionType::None)
        .max_journaling_size(64 << 20)
        .cache_size(1 << 20)
        .worker_threads(1)
        .open()?;
    let options = || fjall::KeyspaceCreateOptions::default().max_memtable_size(8 << 20);
    let log = db.keyspace("log", options)?;
    let append = move |entries: Vec<Entry>| {
        let bytes: usize = entries.iter().map(|entry| 8 + codec::encoded_len(entry)).sum();
        let mut buffer = BytesMut::with_capacity(bytes);
        let mut batch = db.batch().durability(Some(fjall::PersistMode::SyncData));
        for entry in &entries {
            buffer.put_u64(entry.id.index.0);
            let key = buffer.split().freeze();
            codec::encode(entry, &mut buffer);
            batch.insert(&log, key, buffer.split().freeze());
        }
        Ok(batch.commit()?)
    };
    Ok((Box::new(append), Default::default()))
}

fn next_entry(last: &mut (EntryId, Checksum), payload: &Bytes) -> Entry {
    let id = EntryId {
        term: Term(1),
        index: Index(last.0.index.0 + 1),
    };
    let entry = Entry::with_checksum(id, EntryKind::Command, payload.clone(), last.1);
    *last = (id, entry.checksum);
    entry
}

fn init_data_dir(dir: &Path) -> Result<(), storage::OpenError> {
    let mut directory = DataDir::open(dir)?;
    let id = NodeId(1);
    let incarnation = Incarnation(1);
    directory.begin_init(id, incarnation, None)?;
    let member = Member {
        id,
        incarnation,
        address: "127.0.0.1:9848".into(),
    };
    let configuration = Configuration {
        members: [(id, member)].into(),
        voters: [id].into(),
        outgoing: Default::default(),
    };
    directory.finish_init(ClusterId(1), Some(&configuration))
}

/// User and system time of all threads of this process.
fn cpu_time() -> std::io::Result<Duration> {
    let stat = std::fs::read_to_string("/proc/self/stat")?;
    let fields: Vec<u64> = stat
        .rsplit(')')
        .next()
        .unwrap_or_default()
        .split_whitespace()
        .map(|field| field.parse().unwrap_or(0))
        .collect();
    let ticks = fields.get(11).unwrap_or(&0) + fields.get(12).unwrap_or(&0);
    Ok(Duration::from_millis(ticks * 10))
}

fn rss_mib() -> std::io::Result<f64> {
    let statm = std::fs::read_to_string("/proc/self/statm")?;
    let pages: f64 = statm
        .split_whitespace()
        .nth(1)
        .and_then(|text| text.parse().ok())
        .unwrap_or(0.0);
    Ok(pages * 4096.0 / 1048576.0)
}
