//! Programs that embed a server, each written against the library API of a released version.
//!
//! They represent user programs. If one no longer compiles, fix the library, not the program.

use std::net::SocketAddr;

use support::http::request;
use support::wait::TEST_TIMEOUT;

/// Sends a request for one config, and returns the response body.
async fn send_config_request(at: SocketAddr, method: &str, more: &str) -> String {
    let target = format!("/nacos/v1/cs/configs?dataId=d&group=g{more}");
    request(at, method, &target).await.body
}

async fn publish_and_read(at: SocketAddr) {
    assert_eq!(send_config_request(at, "POST", "&content=hello").await, "true");
    assert_eq!(send_config_request(at, "GET", "").await, "hello");
}

fn free_port_settings(dir: &tempfile::TempDir) -> [(&str, &str); 3] {
    [
        ("RNACOS_DATA_DIR", dir.path().to_str().expect("UTF-8")),
        ("RNACOS_SDK_HOST", "127.0.0.1"),
        ("RNACOS_HTTP_PORT", "0"),
    ]
}

mod version_0_1 {
    use rnacos::clock;
    use rnacos::consensus::NodeStatus;
    use rnacos::error::with_causes;
    use rnacos::server::{Server, Tuning};
    use rnacos::settings::{Mistakes, Origin, Settings};
    use rnacos::state::FEATURE_LEVEL_MAX;

    use super::{TEST_TIMEOUT, free_port_settings, publish_and_read};

    #[tokio::test]
    async fn embedded_server_starts_serves_and_stops() {
        let dir = tempfile::tempdir().expect("a directory");
        let settings = Settings::with(&free_port_settings(&dir)).expect("settings");
        let tuning = Tuning {
            feature_level: FEATURE_LEVEL_MAX,
            ..Tuning::default()
        };
        let server = Box::pin(Server::start_tuned(settings.clone(), tuning))
            .await
            .expect("it starts");
        let mut changes = server.consensus().status_changes();
        let leads = changes.wait_for(|status| NodeStatus::leads(status));
        drop(
            tokio::time::timeout(TEST_TIMEOUT, leads)
                .await
                .expect("in time")
                .expect("it leads"),
        );
        publish_and_read(server.http_address()).await;
        let read = server.consensus().read_index(clock::now() + TEST_TIMEOUT).await;
        read.expect("a read index");
        assert_ne!(server.grpc_address().port(), 0);

        let refused = Server::start(settings).await.expect_err("the folder is in use");
        assert!(with_causes(refused.as_ref()).contains(&*dir.path().to_string_lossy()));
        assert!(server.stop().await);
    }

    #[test]
    fn invalid_setting_is_reported_to_caller() {
        let Mistakes(errors) = Settings::with(&[("RNACOS_HTTP_PORT", "x")]).expect_err("not a port");
        let given: &Option<(String, Origin)> = &errors[0].given;
        assert_eq!(errors[0].name, "RNACOS_HTTP_PORT");
        assert_eq!(given.as_ref().expect("a value").0, "x");
    }
}

#[cfg(feature = "cli")]
mod version_0_2 {
    use std::collections::BTreeMap;
    use std::io::ErrorKind;

    use rnacos::server::Server;
    use rnacos::settings::{self, Action, Invocation, LogFormat, Refusal};
    use rnacos::telemetry;

    use super::{free_port_settings, publish_and_read};

    // These functions read or change process-wide state, so only their signatures are checked here.
    const _: fn() -> Result<Invocation, Refusal> = settings::from_process;
    const _: fn(&str, LogFormat) -> Result<telemetry::Guard, String> = telemetry::start;

    fn read_settings(arguments: &[&str], environment: &[(&str, &str)]) -> Result<Invocation, Refusal> {
        let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
        let environment: BTreeMap<_, _> = environment.iter().map(owned).collect();
        settings::read(arguments, environment, |_| Err(ErrorKind::NotFound.into()))
    }

    #[tokio::test]
    async fn settings_are_read_from_flags_and_environment() {
        let dir = tempfile::tempdir().expect("a directory");
        let invocation = read_settings(&["mine", "--log-format", "json"], &free_port_settings(&dir));
        let Invocation { action, settings, .. } = invocation.expect("settings");
        assert_eq!(action, Action::Serve);
        assert_eq!(settings.operation.log_format, LogFormat::Json);
        let server = Server::start(settings).await.expect("it starts");
        tokio::select! {
            () = publish_and_read(server.http_address()) => {}
            failure = server.failed() => panic!("{failure}"),
            seen = server.is_old_copy() => {
                server.become_suspect(seen).await.expect("it is recorded");
                panic!("a new folder counts as an old copy");
            }
        }
        assert!(server.stop().await);
    }

    #[test]
    fn requested_action_is_reported_to_caller() {
        let print = read_settings(&["mine", "--print-settings"], &[]).expect("settings");
        assert_eq!(print.action, Action::PrintSettings);
        assert!(print.printed.contains("RNACOS_HTTP_PORT"));
        assert_ne!(
            read_settings(&["mine", "health"], &[]).expect("settings").action,
            Action::Serve
        );
        assert!(matches!(
            read_settings(&["mine", "--nothing"], &[]),
            Err(Refusal::CommandLine(_))
        ));
        let refusal = read_settings(&["mine"], &[("RNACOS_HTTP_PORT", "x")]).expect_err("not a port");
        assert!(matches!(refusal, Refusal::Mistakes(_)));
        assert!(refusal.to_string().contains("RNACOS_HTTP_PORT"));
    }
}

/// The library of this version did not export the settings, so programs imported them from the `engine` crate.
mod version_0_3 {
    use std::collections::BTreeMap;

    use engine::error::with_causes;
    use engine::settings::{self, LoadedSettings};
    use rnacos::server::Server;

    use super::{free_port_settings, publish_and_read};

    #[tokio::test]
    async fn embedded_server_starts_serves_and_stops() {
        let dir = tempfile::tempdir().expect("a directory");
        let flags = free_port_settings(&dir).map(|(name, value)| (name.to_owned(), value.to_owned()));
        let loaded = settings::read(flags.into(), BTreeMap::new(), None, settings::read_file);
        let LoadedSettings { settings, .. } = loaded.expect("settings");
        let started = Server::start(settings).await;
        let server = started.unwrap_or_else(|error| panic!("{}", with_causes(error.as_ref())));
        publish_and_read(server.http_address()).await;
        assert!(server.consensus().status().leads());
        assert!(server.stop().await);
    }
}
