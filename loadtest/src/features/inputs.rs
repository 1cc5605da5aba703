//! The contents and input files of a run, generated from its seed.

use std::io::Write as _;
use std::path::Path;

use harness::config_generator::SeededRng;
use harness::instances::{PORT, instance_ip};
use serde_json::{Value, json};
use zip::write::SimpleFileOptions;

/// The file that commands get as their standard input.
pub(super) const STANDARD_INPUT: &str = "input.txt";

const NACOS_SCHEMA: &str = include_str!("../../../tests/fixtures/migration/nacos.sql");
const WORDS: [&str; 8] = [
    "order", "stock", "timeout", "pool", "retry", "cache", "订单", "gateway",
];

// The sizes at scale 1.
const LINES: usize = 5_000;
const CHANGES: usize = 100;
const DUMPED_CONFIGS: usize = 500;
const INSTANCES: usize = 50;
const SERVICES: usize = 20;
const SKILLS: usize = 10;

/// YAML of about 1 KiB.
pub(super) fn content(rng: &mut SeededRng) -> String {
    lines(rng, 36)
}

fn lines(rng: &mut SeededRng, count: usize) -> String {
    let line = |number| {
        let word = WORDS[rng.next_below(WORDS.len())];
        format!("{word}{number}: {:x}\n", rng.next_u64())
    };
    (0..count).map(line).collect()
}

/// Writes the files that the steps name.
pub(super) fn write_files(directory: &Path, scale: usize, seed: u64) -> anyhow::Result<()> {
    // The contents differ from those that the steps publish.
    let rng = &mut SeededRng::new(!seed);
    let write = |name: &str, text: String| std::fs::write(directory.join(name), text);
    write(STANDARD_INPUT, format!("{:x}\n", rng.next_u64()))?;
    for name in ["first.txt", "second.txt", "edited.txt"] {
        write(name, lines(rng, LINES * scale))?;
    }
    write("dump.sql", sql_dump(rng, DUMPED_CONFIGS * scale))?;
    for (name, document) in request_bodies(rng, scale) {
        write(name, document.to_string())?;
    }
    write(
        "listening.txt",
        list(CHANGES * scale, |number| {
            format!("config-{number}.yaml\x02g\x02old\x02test\x01")
        })
        .concat(),
    )?;
    write_skills(directory, rng, SKILLS * scale)
}

fn list<T>(count: usize, item: impl FnMut(usize) -> T) -> Vec<T> {
    (0..count).map(item).collect()
}

fn request_bodies(rng: &mut SeededRng, scale: usize) -> Vec<(&'static str, Value)> {
    let count = CHANGES * scale;
    let data_id = |number| format!("config-{number}.yaml");
    let mut changes = |namespace: &str| {
        let change = |number| json!({"namespaceId": namespace, "groupName": "g", "dataId": data_id(number), "content": content(rng)});
        list(count, change)
    };
    let names = list(count, |number| json!(["g", data_id(number)]));
    let conflicts = list(
        count,
        |number| json!({"groupName": "g", "dataId": data_id(number), "md5": "0".repeat(32)}),
    );
    let ip = |number: usize| instance_ip(number as u32 + 1).to_string();
    let instances = list(INSTANCES * scale, |number| {
        json!({"namespaceId": "public", "groupName": "loadtest", "serviceName": "large", "clusterName": "DEFAULT",
               "ip": ip(number), "port": PORT, "ephemeral": true})
    });
    let services = list(SERVICES * scale, |number| {
        json!(["public", "loadtest", format!("service-{number}")])
    });
    let tools = list(
        count,
        |number| json!({"name": format!("tool-{number}"), "description": WORDS.join(" ")}),
    );
    let skills = list(
        count,
        |number| json!({"id": format!("skill-{number}"), "name": WORDS.join(" ")}),
    );
    vec![
        (
            "release.json",
            json!({"changes": changes("released"), "reason": "release"}),
        ),
        (
            "proposal.json",
            json!({"changes": changes("guarded"), "reason": "proposal"}),
        ),
        (
            "promotion.json",
            json!({"sourceNamespaceId": "test", "targetNamespaceId": "prod"}),
        ),
        (
            "conflicts.json",
            json!({"namespaceId": "test", "changes": conflicts}),
        ),
        ("names.json", json!(names)),
        ("instances.json", json!(instances)),
        ("services.json", json!(services)),
        (
            "secret.json",
            json!({"namespaceId": "secured", "name": "password", "value": WORDS.join("-")}),
        ),
        (
            "mcp.json",
            json!({"serverSpecification": {"name": "large", "protocol": "stdio",
            "versionDetail": {"version": "1.0.0"}}, "toolSpecification": {"tools": tools}}),
        ),
        (
            "agent.json",
            json!({"name": "large", "version": "1.0.0", "url": "http://127.0.0.1:9000/", "skills": skills}),
        ),
    ]
}

/// The body of a request that clones the configs with these comma-separated IDs.
pub(super) fn clone_request(ids: &str) -> String {
    let configs: Vec<Value> = ids.split(',').map(|id| json!({"cfgId": id})).collect();
    json!(configs).to_string()
}

fn sql_dump(rng: &mut SeededRng, count: usize) -> String {
    let schema = NACOS_SCHEMA.split("INSERT").next().unwrap_or_default();
    let rows = list(count, |number| {
        let values = |text: String| format!("('config-{number}.yaml', 'g', '{text}', 'dumped'");
        format!(
            "INSERT INTO config_info (data_id, group_id, content, tenant_id) VALUES {});\n\
             INSERT INTO his_config_info (data_id, group_id, content, tenant_id, gmt_modified, op_type) \
             VALUES {}, '2025-01-01 10:00:00', 'U');\n",
            values(content(rng)),
            values(content(rng)),
        )
    });
    format!("{schema}{}", rows.concat())
}

/// Writes the directory `skills`, `skills.zip` with as many skills, and `skill.zip` with as many files.
fn write_skills(directory: &Path, rng: &mut SeededRng, count: usize) -> anyhow::Result<()> {
    let mut skill = |name: &str| format!("---\nname: {name}\ndescription: Sample\n---\n{}", content(rng));
    for number in 0..count {
        let name = format!("pushed-{number}");
        let skill_directory = directory.join("skills").join(&name);
        std::fs::create_dir_all(&skill_directory)?;
        std::fs::write(skill_directory.join("SKILL.md"), skill(&name))?;
    }
    let batch = list(count, |number| {
        let name = format!("uploaded-{number}");
        (format!("{name}/SKILL.md"), skill(&name))
    });
    write_zip(&directory.join("skills.zip"), &batch)?;
    let mut files = vec![("large/SKILL.md".to_owned(), skill("large"))];
    files.extend(list(count, |number| {
        (format!("large/references/{number}.md"), content(rng))
    }));
    write_zip(&directory.join("skill.zip"), &files)
}

fn write_zip(path: &Path, files: &[(String, String)]) -> anyhow::Result<()> {
    let mut archive = zip::ZipWriter::new(std::fs::File::create(path)?);
    for (name, text) in files {
        archive.start_file(name, SimpleFileOptions::default())?;
        archive.write_all(text.as_bytes())?;
    }
    archive.finish()?;
    Ok(())
}
