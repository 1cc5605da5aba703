//! The CLI against third-party servers. They are simulated by a mock that reads only what the Nacos controllers read,
//! so that a misnamed parameter or header has no effect.

pub(crate) mod configs;
mod gray_versions;
pub(crate) mod mock;
pub(crate) mod others;
pub(crate) mod services;

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use tempfile::TempDir;

use self::configs::Stored;
use self::mock::{Kind, Mock};

const ALL: [Kind; 4] = [Kind::Nacos3, Kind::Nacos24, Kind::Nacos22, Kind::RNacos];

/// In API v1 requests, the ID of the default namespace is empty.
fn public(kind: Kind) -> &'static str {
    if kind == Kind::Nacos3 { "public" } else { "" }
}

struct User<'a> {
    folder: &'a Path,
    url: &'a str,
    editor: String,
}

impl User<'_> {
    fn try_run(&self, arguments: &[&str]) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_rnacos"));
        let command = command
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("EDITOR", &self.editor);
        let command = command
            .env("TMPDIR", self.folder)
            .args(arguments)
            .args(["--url", self.url]);
        support::process::output(command.current_dir(self.folder))
    }

    fn run(&self, arguments: &[&str]) -> String {
        let output = self.try_run(arguments);
        let told = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "rnacos {arguments:?}: {told}");
        String::from_utf8(output.stdout).expect("text")
    }

    /// Runs a command that must exit with code 1, and returns all its output.
    fn refused(&self, arguments: &[&str]) -> String {
        let output = self.try_run(arguments);
        assert_eq!(output.status.code(), Some(1), "rnacos {arguments:?}: {output:?}");
        String::from_utf8([output.stdout, output.stderr].concat()).expect("text")
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.folder.join(path);
        fs::create_dir_all(path.parent().expect("a folder")).expect("a folder");
        fs::write(path, text).expect("a file");
    }
}

/// Runs a CLI test against a mock server of each kind.
fn with_each(kinds: &[Kind], test: impl Fn(Kind, &Mock, &User<'_>)) {
    for kind in kinds {
        let (folder, mock) = (TempDir::new().expect("a folder"), Mock::start(*kind));
        let user = User {
            folder: folder.path(),
            url: &mock.url,
            editor: "true".to_owned(),
        };
        test(*kind, &mock, &user);
    }
}

fn text(content: &str) -> Stored {
    Stored {
        content: content.to_owned(),
        kind: "yaml".to_owned(),
        ..Stored::default()
    }
}

/// A config with every attribute.
fn with_all_attributes(content: &str) -> Stored {
    let text = str::to_owned;
    Stored {
        content: text(content),
        kind: text("yaml"),
        app: text("shop"),
        tags: text("a,b"),
        description: text("Prices"),
        purpose: text("use"),
        effect: text("effect"),
        schema: text("schema"),
        encrypted_data_key: text("KEY1"),
    }
}

#[test]
fn concurrent_change_is_never_overwritten() {
    with_each(&ALL, |kind, mock, user| {
        let public = public(kind);
        let theirs = |group: &str| {
            let there = mock.state().configs.get(public, group, "app.yaml");
            there.expect("a config").content
        };
        mock.state()
            .configs
            .put(public, "DEFAULT_GROUP", "app.yaml", text("a: 1\n"));
        user.write("mine", "a: 2\n");
        let md5 = "0123456789abcdef0123456789abcdef";
        user.refused(&["config", "put", "app.yaml", "mine", "--if-md5", md5]);
        assert_eq!(theirs("DEFAULT_GROUP"), "a: 1\n", "{kind:?}");

        // These commands read the config before the concurrent change, so only a conditional request can detect it.
        if !matches!(kind, Kind::Nacos3 | Kind::Nacos24) {
            return;
        }
        let meanwhile = |group: &'static str, content: &'static str| {
            mock.state().meanwhile = Some(Box::new(move |configs| {
                configs.put(public, group, "app.yaml", text(content));
            }));
        };
        user.write("tree/DEFAULT_GROUP/app.yaml", "a: 3\n");
        meanwhile("DEFAULT_GROUP", "a: 4\n");
        let told = user.refused(&["config", "push", "tree", "--yes"]);
        assert!(told.contains("DEFAULT_GROUP/app.yaml"), "{told}");
        assert_eq!(theirs("DEFAULT_GROUP"), "a: 4\n", "{kind:?}");

        // The same for a new config.
        user.write("tree/DEFAULT_GROUP/app.yaml", "a: 4\n");
        user.write("tree/new/app.yaml", "a: 5\n");
        meanwhile("new", "a: 6\n");
        user.refused(&["config", "push", "tree", "--yes"]);
        assert_eq!(theirs("new"), "a: 6\n", "{kind:?}");

        mock.state()
            .others
            .namespaces
            .insert("test".to_owned(), "test".to_owned());
        mock.state()
            .configs
            .put("test", "DEFAULT_GROUP", "app.yaml", text("a: 7\n"));
        meanwhile("DEFAULT_GROUP", "a: 8\n");
        user.refused(&["config", "promote", "test", "public", "--yes"]);
        assert_eq!(theirs("DEFAULT_GROUP"), "a: 8\n", "{kind:?}");
    });
}

#[test]
fn edit_merges_concurrent_publish() {
    with_each(&[Kind::Nacos3, Kind::Nacos24], |kind, mock, user| {
        let public = public(kind);
        let lines = |a: u32, b: u32| format!("a: {a}\nx: 0\ny: 0\nz: 0\nb: {b}\n");
        mock.state()
            .configs
            .put(public, "DEFAULT_GROUP", "app.yaml", text(&lines(1, 1)));
        let theirs = lines(1, 2);
        mock.state().meanwhile = Some(Box::new(move |configs| {
            configs.put(public, "DEFAULT_GROUP", "app.yaml", text(&theirs));
        }));
        let user = User {
            editor: "sed -i s/a:.1/a:\\ 9/".to_owned(),
            ..*user
        };
        let told = user.run(&["config", "edit", "app.yaml"]);
        assert!(told.contains("merged"), "{told}");
        let there = mock.state().configs.get(public, "DEFAULT_GROUP", "app.yaml");
        assert_eq!(there.expect("a config").content, lines(9, 2), "{kind:?}");
    });
}

#[test]
fn new_content_keeps_attributes() {
    with_each(&[Kind::Nacos3, Kind::Nacos24], |kind, mock, user| {
        let public = public(kind);
        let there = || {
            mock.state()
                .configs
                .get(public, "DEFAULT_GROUP", "app.yaml")
                .expect("a config")
        };
        // Nacos API v3 does not return these attributes, so a client cannot send them back.
        let expected = |content: &str| match kind {
            Kind::Nacos3 => Stored {
                purpose: String::new(),
                effect: String::new(),
                schema: String::new(),
                ..with_all_attributes(content)
            },
            _ => with_all_attributes(content),
        };
        mock.state()
            .configs
            .put(public, "DEFAULT_GROUP", "app.yaml", with_all_attributes("a: 1\n"));
        user.write("mine", "a: 2\n");
        user.run(&["config", "put", "app.yaml", "mine"]);
        assert_eq!(there(), expected("a: 2\n"), "put, {kind:?}");
        let editing = User {
            editor: "sed -i s/2/3/".to_owned(),
            ..*user
        };
        editing.run(&["config", "edit", "app.yaml"]);
        assert_eq!(there(), expected("a: 3\n"), "edit, {kind:?}");
        user.write("tree/DEFAULT_GROUP/app.yaml", "a: 4\n");
        user.run(&["config", "push", "tree", "--yes"]);
        assert_eq!(there(), expected("a: 4\n"), "push, {kind:?}");
    });
}

#[test]
fn encrypted_config_is_copied_with_key_or_not_at_all() {
    with_each(&ALL, |kind, mock, user| {
        let public = public(kind);
        for namespace in ["from", "to"] {
            let name = namespace.to_owned();
            mock.state().others.namespaces.insert(name.clone(), name);
        }
        mock.state()
            .configs
            .put("from", "g", "cipher.yaml", with_all_attributes("CIPHER"));
        mock.state()
            .configs
            .put("from", "g", "plain.yaml", text("a: 1\n"));
        let key = |namespace: &str| {
            let there = mock.state().configs.get(namespace, "g", "cipher.yaml");
            there.map(|it| it.encrypted_data_key)
        };
        let has_place = matches!(kind, Kind::Nacos3 | Kind::Nacos24);
        if kind == Kind::RNacos {
            // This server returns only the content, so a copy cannot have the key.
            return;
        }
        for copy in [
            &["config", "promote", "from", "to", "--yes"][..],
            &["config", "push", "tree", "--yes"],
        ] {
            user.run(&["config", "pull", "tree", "-n", "from"]);
            if has_place {
                user.run(copy);
                continue;
            }
            let planned = user.refused(&[copy, &["--dry-run"]].concat());
            assert!(
                planned.contains("cipher.yaml: encrypted by a client"),
                "{planned}"
            );
            let told = user.refused(copy);
            assert!(told.contains("cipher.yaml: encrypted by a client"), "{told}");
        }
        let expected = has_place.then(|| "KEY1".to_owned());
        assert_eq!((key("to"), key(public)), (expected.clone(), expected), "{kind:?}");
        let plain = mock.state().configs.get("to", "g", "plain.yaml");
        assert_eq!(plain.expect("a config").content, "a: 1\n", "{kind:?}");
    });
}

#[test]
fn rollback_restores_encrypted_data_key() {
    with_each(&[Kind::Nacos3, Kind::Nacos24], |kind, mock, user| {
        let public = public(kind);
        let rotated = Stored {
            encrypted_data_key: "KEY2".to_owned(),
            ..with_all_attributes("CIPHER2")
        };
        mock.state()
            .configs
            .put(public, "DEFAULT_GROUP", "a.yaml", with_all_attributes("CIPHER1"));
        mock.state()
            .configs
            .put(public, "DEFAULT_GROUP", "a.yaml", rotated);
        let history = user.run(&["config", "history", "a.yaml"]);
        let first = history
            .lines()
            .find(|line| line.contains("insert"))
            .expect("a version");
        user.run(&[
            "config",
            "rollback",
            "a.yaml",
            first.split(' ').next().expect("a number"),
        ]);
        let there = mock
            .state()
            .configs
            .get(public, "DEFAULT_GROUP", "a.yaml")
            .expect("a config");
        assert_eq!(
            (&*there.content, &*there.encrypted_data_key),
            ("CIPHER1", "KEY1"),
            "{kind:?}"
        );
        assert_eq!(there.description, "Prices", "{kind:?}");
    });
}

#[test]
fn all_list_pages_are_read() {
    with_each(&ALL, |kind, mock, user| {
        for number in 0..1_100 {
            let (public, name) = (public(kind), format!("c{number:04}.yaml"));
            mock.state()
                .configs
                .put(public, "g", &name, text(&format!("n: {number}\n")));
        }
        assert_eq!(user.run(&["config", "ls"]).lines().count(), 1_101, "{kind:?}");
        assert!(
            user.run(&["config", "pull", "tree"]).contains("1100 written"),
            "{kind:?}"
        );
        let told = user.run(&["config", "push", "tree", "--prune", "--yes"]);
        assert!(
            told.contains("0 new, 0 changed, 0 deleted, 1100 unchanged"),
            "{kind:?}: {told}"
        );
    });
}

#[test]
fn services_are_shown_completely() {
    with_each(
        &[Kind::Nacos3, Kind::Nacos24, Kind::Nacos22],
        |kind, mock, user| {
            for (cluster, ip, is_enabled) in [("DEFAULT", "10.0.0.1", true), ("east", "10.0.0.2", false)] {
                mock.state().services.instances.push(services::Stored {
                    service: ("public".to_owned(), "DEFAULT_GROUP@@shop".to_owned()),
                    cluster: cluster.to_owned(),
                    address: (ip.to_owned(), "80".to_owned()),
                    weight: 1.0,
                    is_enabled,
                    metadata: serde_json::json!({}),
                });
            }
            let told = user.run(&["service", "get", "shop"]);
            assert!(
                told.contains("10.0.0.1:80") && told.contains("10.0.0.2:80"),
                "{kind:?}: {told}"
            );
            user.run(&["service", "register", "shop", "10.0.0.3:80"]);
            user.run(&["service", "deregister", "shop", "10.0.0.2:80"]);
            let left: Vec<_> = mock
                .state()
                .services
                .instances
                .iter()
                .map(|it| it.address.0.clone())
                .collect();
            assert_eq!(left, ["10.0.0.1", "10.0.0.3"], "{kind:?}");
        },
    );
}

#[test]
fn rejection_without_reason_is_failure() {
    with_each(&ALL, |kind, _, user| {
        assert_eq!(user.run(&["health"]), "healthy\n");
        user.run(&["namespace", "add", "dev"]);
        assert!(user.run(&["namespace", "ls"]).contains("dev"), "{kind:?}");
        user.refused(&["namespace", "add", "dev"]);
        user.run(&["namespace", "rm", "dev"]);
        user.refused(&["namespace", "rm", "dev"]);
    });
}
