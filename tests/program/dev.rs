//! Tests `rnacos dev` as application test suites use it. `tests/suites/dev-server` runs its documented
//! examples.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc;

use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use support::process::{
    rnacos_command, run_and_capture_output, run_successfully, wait_for_output, write_file,
};
use support::wait::TEST_TIMEOUT;

/// A working directory with configs. The command creates its temporary directories in the `tmp` subdirectory.
struct ProjectDir(TempDir);

impl ProjectDir {
    fn new() -> ProjectDir {
        let project = ProjectDir(TempDir::new().expect("a directory"));
        project.write("configs/DEFAULT_GROUP/app.yaml", "port: 80\n");
        project.write("tmp/rnacos-dev-other/FORMAT", "not made by this run");
        project
    }

    fn write(&self, file: &str, text: &str) {
        write_file(self.0.path(), file, text);
    }

    fn rnacos_command(&self, arguments: &str) -> Command {
        let mut command = rnacos_command(self.0.path());
        command
            .args(arguments.split(' '))
            .env("TMPDIR", self.0.path().join("tmp"));
        command
    }

    /// Runs a command that must succeed, and returns its output.
    #[track_caller]
    fn run_ok(&self, arguments: &str) -> String {
        run_successfully(&mut self.rnacos_command(arguments))
    }

    /// Waits for the server to exit while its stdin stays open, and checks that it deleted only its own directory.
    #[track_caller]
    fn wait_for_exit(&self, mut server: Child) -> Output {
        let _open = server.stdin.take();
        let done = wait_for_output(server);
        assert_eq!(list_file_names(&self.0.path().join("tmp")), ["rnacos-dev-other"]);
        done
    }
}

fn list_file_names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).expect("a directory");
    let names = entries.map(|entry| entry.expect("an entry").file_name().into_string());
    names.map(|name| name.expect("a text")).collect()
}

/// Spawns the server with piped stdin. If a test fails, the pipe is closed, which stops the server.
fn spawn_dev_server(command: &mut Command) -> Child {
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    command.stderr(Stdio::piped()).spawn().expect("it starts")
}

fn read_server_address(server: &mut Child) -> SocketAddr {
    let (printed, (sender, receiver)) = (server.stdout.take().expect("a pipe"), mpsc::channel());
    std::thread::spawn(move || sender.send(BufReader::new(printed).lines().next()));
    let Ok(Some(Ok(line))) = receiver.recv_timeout(TEST_TIMEOUT) else {
        server.kill().expect("a process");
        panic!("{:?}", server.stderr.take().map(std::io::read_to_string));
    };
    let address = line.strip_prefix(r#"{"serverAddr":""#);
    let address = address.and_then(|rest| rest.strip_suffix(r#""}"#));
    address.and_then(|address| address.parse().ok()).expect(&line)
}

/// The local addresses of all sockets of a process, in the hexadecimal form of `/proc/net/tcp`.
fn socket_local_addresses(server: &Child) -> Vec<String> {
    let files = fs::read_dir(format!("/proc/{}/fd", server.id())).expect("its files");
    let files: Vec<_> = files
        .filter_map(|file| fs::read_link(file.ok()?.path()).ok())
        .collect();
    let tables = ["tcp", "tcp6", "udp", "udp6"].map(|table| fs::read_to_string(format!("/proc/net/{table}")));
    let rows = tables.iter().flatten().flat_map(|table| table.lines());
    let rows = rows.map(|row| row.split_whitespace().collect::<Vec<_>>());
    let own = rows.filter(|row| files.contains(&format!("socket:[{}]", row[9]).into()));
    own.map(|row| row[1].split(':').next().expect("a host").to_owned())
        .collect()
}

#[test]
fn administrator_in_a_dump_requires_no_login() {
    let project = ProjectDir::new();
    let hash = support::accounts::cheap_hash("unknown-to-the-developer");
    let dump = format!(
        "INSERT INTO users (username, password, enabled) VALUES ('nacos', '{}', 1);\n\
         INSERT INTO roles (username, role) VALUES ('nacos', 'ROLE_ADMIN');\n\
         INSERT INTO config_info (data_id, group_id, content) VALUES ('a', 'g', 'dumped');\n",
        hash.expose()
    );
    fs::write(project.0.path().join("nacos.sql"), dump).expect("the dump is written");
    let mut server =
        spawn_dev_server(&mut project.rnacos_command("dev --load nacos.sql --free-ports --json"));
    let address = read_server_address(&mut server);

    project.run_ok(&format!("namespace add shop --url http://{address}"));
    drop(server.stdin.take());
    assert!(project.wait_for_exit(server).status.success());
}

#[test]
fn accepts_the_host_names_of_development_machines_but_no_public_ones() {
    let project = ProjectDir::new();
    let mut server = spawn_dev_server(&mut project.rnacos_command("dev --free-ports --json"));
    let address = read_server_address(&mut server);

    for (host, status) in [
        ("nacos", 200),
        ("host.docker.internal", 200),
        ("page.example.com", 403),
    ] {
        let request = support::http::request(address, "GET", "/nacos/v1/console/namespaces");
        assert_eq!(request.host(host).send_blocking().status, status, "{host}");
    }
    drop(server.stdin.take());
    assert!(project.wait_for_exit(server).status.success());
}

#[test]
fn loads_a_dump_from_a_pipe() {
    let project = ProjectDir::new();
    let pipe = project.0.path().join("dump");
    run_successfully(Command::new("mkfifo").arg(&pipe));
    let dump = "INSERT INTO config_info (data_id, group_id, content) VALUES ('a', 'g', 'piped');\n";
    let writer = std::thread::spawn(move || fs::write(pipe, dump));
    let mut server = spawn_dev_server(&mut project.rnacos_command("dev --load dump --free-ports --json"));
    let address = read_server_address(&mut server);
    writer.join().expect("no panic").expect("the dump is written");

    let content = project.run_ok(&format!("config get a -g g --url http://{address}"));
    assert_eq!(content, "piped");
    drop(server.stdin.take());
    assert!(project.wait_for_exit(server).status.success());
}

#[test]
fn serves_directories_on_loopback_until_stdin_closes() {
    let project = ProjectDir::new();
    project.write("a=b/shop/db.properties", "user=shop");
    project.write(".env", "RNACOS_DATA_DIR=kept\nthis line is a mistake\n");
    fs::create_dir(project.0.path().join("none")).expect("a directory");
    let loads = "--load configs --load test=a=b --load ./a=b --load empty=none";
    let mut command = project.rnacos_command(&format!("dev {loads} --free-ports --json"));
    command
        .env("RNACOS_ENABLE_OPEN_API_AUTH", "true")
        .env("RNACOS_SDK_HOST", "127.0.0.2");
    command
        .env("RNACOS_DATA_DIR", "kept")
        .env("RNACOS_NAMESPACE", "other")
        .env("RNACOS_PROFILE", "none");
    let mut server = spawn_dev_server(&mut command);
    let address = read_server_address(&mut server);
    fs::remove_file(project.0.path().join(".env")).expect("a file");

    let get = |name: &str| project.run_ok(&format!("config get {name} --url http://{address}"));
    assert_eq!(get("app.yaml"), "port: 80\n");
    assert_eq!(get("db.properties -g shop -n test"), "user=shop");
    assert_eq!(get("db.properties -g shop"), "user=shop");
    assert!(
        project
            .run_ok(&format!("namespace ls --url http://{address}"))
            .contains("empty")
    );
    TcpStream::connect((address.ip(), address.port() + 1_000)).expect("the port that SDKs use");
    let hosts = socket_local_addresses(&server);
    assert!(
        hosts.len() >= 2 && hosts.iter().all(|host| host == "0100007F"),
        "{hosts:?}"
    );
    assert_eq!(list_file_names(&project.0.path().join("tmp")).len(), 2);

    drop(server.stdin.take());
    let done = project.wait_for_exit(server);
    assert!(done.status.success() && done.stderr.is_empty(), "{done:?}");
    assert!(!project.0.path().join("kept").exists());
}

#[test]
fn config_that_refers_to_a_secret_is_not_loaded() {
    let project = ProjectDir::new();
    project.write("configs/DEFAULT_GROUP/db.yaml", "password: ${rnacos.secret.db}");
    project.write(
        "nacos.sql",
        "INSERT INTO config_info (data_id, group_id, content) VALUES ('old.yaml', 'g', 'password: ${rnacos.secret.db}');",
    );
    let command = "dev --load configs --load nacos.sql --free-ports --json";
    let mut server = spawn_dev_server(&mut project.rnacos_command(command));
    let address = read_server_address(&mut server);
    let listed = project.run_ok(&format!("config ls --url http://{address}"));
    assert!(
        listed.contains("app.yaml") && !listed.contains("db.yaml"),
        "{listed}"
    );

    drop(server.stdin.take());
    let warning = String::from_utf8(project.wait_for_exit(server).stderr).expect("text");
    assert!(warning.contains("`rnacos secret set db -n public`"), "{warning}");
    assert!(
        warning.contains("old.yaml: references to secrets stay literal"),
        "{warning}"
    );
}

#[test]
fn flags_enable_auth_and_signal_stops_server() {
    let project = ProjectDir::new();
    let logins = "--enable-open-api-auth true --init-admin-password only-for-tests";
    let mut server = spawn_dev_server(
        &mut project.rnacos_command(&format!("dev --load configs --free-ports --json {logins}")),
    );
    let get = format!(
        "config get app.yaml --url http://{}",
        read_server_address(&mut server)
    );
    assert_eq!(
        project.run_ok(&format!("{get} --user nacos --password only-for-tests")),
        "port: 80\n"
    );
    assert!(
        !run_and_capture_output(&mut project.rnacos_command(&get))
            .status
            .success()
    );
    kill_process(Pid::from_child(&server), Signal::INT).expect("it runs");
    let done = project.wait_for_exit(server);
    assert!(done.status.success(), "{done:?}");
}

#[test]
fn failed_start_prints_no_address_and_cleans_up() {
    let project = ProjectDir::new();
    project.write("flat/app.yaml", "port: 80\n");
    project.write("linked/G/app.yaml", "port: 80\n");
    std::os::unix::fs::symlink("nowhere", project.0.path().join("linked/G/lost.yaml")).expect("a link");
    let taken = TcpListener::bind("127.0.0.1:0").expect("a port");
    let taken = format!(
        "--http-port {} --grpc-port 0",
        taken.local_addr().expect("an address").port()
    );
    for (flags, code, reason) in [
        ("--free-ports --load missing", 1, "missing"),
        ("--free-ports --load flat", 1, "GROUP/DATA_ID"),
        ("--free-ports --load linked", 1, "G/lost.yaml"),
        (&taken, 1, "--free-ports"),
        ("--sdk-host 0.0.0.0", 2, "loopback"),
        ("--console-host ::", 2, "loopback"),
        ("--data-dir configs", 2, "without persistent data"),
        ("--raft-join-addr 127.0.0.1:1", 2, "single node"),
        ("--free-ports --http-port 1", 2, "together"),
        ("-e configs/DEFAULT_GROUP/app.yaml", 2, "flags"),
    ] {
        let done = project.wait_for_exit(spawn_dev_server(
            &mut project.rnacos_command(&format!("dev --json {flags}")),
        ));
        assert_eq!(done.status.code(), Some(code), "{flags}: {done:?}");
        assert!(
            String::from_utf8_lossy(&done.stderr).contains(reason),
            "{flags}: {done:?}"
        );
        assert!(done.stdout.is_empty(), "{flags}: {done:?}");
    }
    assert_eq!(
        list_file_names(&project.0.path().join("configs")),
        ["DEFAULT_GROUP"]
    );
}
