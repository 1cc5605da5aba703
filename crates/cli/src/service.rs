//! `rnacos service …`

use std::time::Duration;

use serde_json::{Map, Value};

use crate::arguments::naming::{ServiceCommand, ServiceName};
use crate::arguments::server::ConnectionArgs;
use crate::output::warn;
use crate::{CommandResult, Context, Failure, Output, callers, inheritance, typo_hints, watch};
use client::{Address, ClientError, Instance};
use domain::model::address;
use engine::terminal::print_error;
use settings::Settings;

/// How often, and at which interval, the removal of an ephemeral instance is checked.
const REMOVAL_CHECKS: usize = 8;
const REMOVAL_CHECK_INTERVAL: Duration = Duration::from_millis(250);

pub(super) async fn run(command: &ServiceCommand, settings: &Settings) -> CommandResult {
    let namespace = command.namespace();
    let open = async |server: &ConnectionArgs| {
        Context::open(server, settings)?
            .check_namespaces(namespace.as_slice())
            .await
    };
    let read = async |server: &ConnectionArgs| {
        Context::read_only(server, settings)?
            .check_namespaces(namespace.as_slice())
            .await
    };
    match command {
        ServiceCommand::Ls {
            pattern,
            namespace,
            inherited,
            server,
        } => {
            let context = read(server).await?;
            if *inherited {
                list_inherited(context, namespace, pattern).await
            } else {
                list(context, namespace, pattern).await
            }
        }
        ServiceCommand::Get { name, server } => get(read(server).await?, name).await,
        ServiceCommand::Callers {
            name,
            existence,
            server,
        } => callers::show_callers(read(server).await?, service_key(name), existence.must_exist).await,
        ServiceCommand::Lost {
            drop: true, server, ..
        } => remove_retained_instances(open(server).await?).await,
        ServiceCommand::Lost { server, .. } => {
            callers::show_unavailable_services(read(server).await?, namespace).await
        }
        ServiceCommand::Watch { name, count, server } => {
            watch::watch_service(read(server).await?, service_key(name), *count).await
        }
        ServiceCommand::Register {
            name,
            address,
            weight,
            metadata,
            server,
        } => {
            let metadata = pairs_to_json(metadata)?;
            let mut context = open(server).await?;
            typo_hints::check_group_of_service(&mut context.client, service_key(name)).await;
            context.confirm_write(&format!("register {address} for {}", name.service))?;
            context
                .client
                .register_persistent(service_key(name), split_host_port(address), weight, &metadata)
                .await?;
            Ok(Output::success(
                context.json,
                format!("registered {address} for {}", name.service),
            ))
        }
        ServiceCommand::Deregister {
            name,
            address,
            existence,
            server,
        } => deregister(open(server).await?, name, address, existence.must_exist).await,
    }
}

async fn remove_retained_instances(mut context: Context) -> CommandResult {
    context.confirm_write("remove the instances that were retained after a proxy failure")?;
    let path = "/v3/console/rnacos/services/kept";
    let count = context
        .client
        .request_extension(http::Method::DELETE, path, &[])
        .await?;
    Ok(Output::success(
        context.json,
        format!("retained instances removed: {count}"),
    ))
}

/// Deregisters a persistent instance. Checks first that it exists, because the server responds "ok" even if it does
/// not.
async fn deregister(
    mut context: Context,
    name: &ServiceName,
    address: &str,
    must_exist: bool,
) -> CommandResult {
    let service = &name.service;
    let wanted = split_host_port(address);
    match context.client.instances(service_key(name)).await {
        Ok(there) if there.is_empty() => {
            let reason = typo_hints::missing_service_message(&mut context.client, service_key(name)).await;
            return Output::already_removed_result(context.json, must_exist, reason);
        }
        Ok(mut there) => {
            there.retain(|instance| has_address(instance, address));
            if there.is_empty() {
                let reason = format!(
                    "instance {address} not found in service {service}; list instances with `rnacos service get`"
                );
                return Output::already_removed_result(context.json, must_exist, reason);
            }
            if there.iter().all(|it| it.ephemeral == "true") {
                return deregister_ephemeral(context, name, address, &there).await;
            }
        }
        Err(ClientError::NotAllowed(_)) => {
            warn("cannot check whether the instance exists without permission to read the service");
        }
        Err(error) => return Err(error.into()),
    }
    context.confirm_write(&format!("deregister {address} from {service}"))?;
    context
        .client
        .deregister_persistent(service_key(name), wanted)
        .await?;
    Ok(Output::success(
        context.json,
        format!("deregistered {address} from {service}"),
    ))
}

/// Removes ephemeral instances, unless an application still keeps them alive.
async fn deregister_ephemeral(
    mut context: Context,
    name: &ServiceName,
    address: &str,
    instances: &[Instance],
) -> CommandResult {
    let service = &name.service;
    let key = service_key(name);
    let in_use = Failure::Failed(format!(
        "instance {address} was registered by an application, and only that application can deregister \
         it; to stop traffic to it, run `rnacos machine offline {address}`"
    ));
    for instance in instances {
        if !instance.site.is_empty() || context.client.may_have_heartbeats(key, instance).await? {
            return Err(in_use);
        }
    }

    context.confirm_write(&format!("deregister {address} from {service}"))?;
    for instance in instances {
        context.client.deregister_ephemeral(key, instance).await?;
    }
    // Only the node that has a connection knows whether it is still open.
    for _ in 0..REMOVAL_CHECKS {
        let listed = context.client.instances(key).await?;
        if !listed.iter().any(|instance| has_address(instance, address)) {
            return Ok(Output::success(
                context.json,
                format!("deregistered {address} from {service}"),
            ));
        }
        tokio::time::sleep(REMOVAL_CHECK_INTERVAL).await;
    }
    Err(in_use)
}

fn has_address(instance: &Instance, wanted: &str) -> bool {
    address::same_host_and_port(&address::join_host_port(&instance.ip, &instance.port), wanted)
}

async fn list(mut context: Context, namespace: &str, pattern: &str) -> CommandResult {
    let found = context.client.services(namespace, pattern).await?;
    let link = inheritance::link_of(&mut context.client, namespace).await?;
    if let Some(link) = link.filter(|link| link.services) {
        print_error(format_args!(
            "namespace {namespace} also inherits the services of {}; list them with --inherited",
            link.parent
        ));
    }
    let rows: Vec<_> = found
        .iter()
        .map(|it| [&it.group, &it.name, &it.instances, &it.healthy].map(String::clone))
        .collect();
    let head = ["GROUP", "SERVICE", "INSTANCES", "HEALTHY"];
    let matching = if pattern.is_empty() { "" } else { "matching " };
    let note = found
        .is_empty()
        .then(|| format!("no {matching}services found in namespace {namespace}"));
    Ok(Output::table(context.json, &found, head, &rows).with_stderr_message(note))
}

async fn list_inherited(mut context: Context, namespace: &str, pattern: &str) -> CommandResult {
    let services = inheritance::inherited_services(&mut context.client, namespace, pattern).await?;
    let rows = services.iter().map(|service| {
        [
            service.key.group_name.clone(),
            service.key.name.clone(),
            service.instances.to_string(),
            service.healthy.to_string(),
            service.source.clone(),
        ]
    });
    let head = ["GROUP", "SERVICE", "INSTANCES", "HEALTHY", "SOURCE"];
    let table = Output::table(context.json, &services, head, &Vec::from_iter(rows));
    let sources = services.iter().map(|service| [&service.source]);
    context.with_namespace_names(table, sources).await
}

async fn get(mut context: Context, name: &ServiceName) -> CommandResult {
    let mut found = context.client.instances(service_key(name)).await?;
    let head = ["ADDRESS", "STATE", "WEIGHT", "CLUSTER", "METADATA"];
    if found.iter().all(|it| it.site.is_empty()) {
        let rows: Vec<_> = found.iter().map(instance_row).collect();
        let note = if found.is_empty() {
            Some(typo_hints::missing_service_message(&mut context.client, service_key(name)).await)
        } else {
            None
        };
        return Ok(Output::table(context.json, &found, head, &rows)
            .with_stderr_message(note)
            .with_failure_exit_code(found.is_empty()));
    }
    // Instances of another registry are listed separately, after those of this cluster.
    found.sort_by(|one, other| one.site.cmp(&other.site));
    let rows = found.iter().map(|it| {
        let [address, state, weight, cluster, metadata] = instance_row(it);
        [address, state, weight, cluster, it.site.clone(), metadata]
    });
    let rows: Vec<_> = rows.collect();
    let head = ["ADDRESS", "STATE", "WEIGHT", "CLUSTER", "SITE", "METADATA"];
    Ok(Output::table(context.json, &found, head, &rows))
}

fn instance_row(it: &Instance) -> [String; 5] {
    let state = match (it.enabled.as_str(), it.healthy.as_str()) {
        ("false", _) => "disabled",
        (_, "false") => "unhealthy",
        _ => "healthy",
    };
    let address = address::join_host_port(&it.ip, &it.port);
    let metadata = it.metadata.to_string();
    [
        address,
        state.to_owned(),
        it.weight.clone(),
        it.cluster.clone(),
        metadata,
    ]
}

/// Converts KEY=VALUE pairs to a JSON object.
fn pairs_to_json(pairs: &[String]) -> Result<String, Failure> {
    let pairs = pairs.iter().map(|pair| {
        let (key, value) = pair
            .split_once('=')
            .ok_or_else(|| Failure::Failed(format!("invalid metadata {pair}: expected KEY=VALUE")))?;
        Ok((key.to_owned(), Value::from(value)))
    });
    let object: Map<_, _> = pairs.collect::<Result<_, Failure>>()?;
    Ok(Value::Object(object).to_string())
}

fn service_key(name: &ServiceName) -> client::ResourceKey<'_> {
    (&name.place.namespace, &name.place.group, &name.service)
}

/// Splits an address into host and port.
fn split_host_port(address: &str) -> Address<'_> {
    let (host, port) = address.rsplit_once(':').unwrap_or((address, ""));
    Address {
        ip: host.trim_matches(['[', ']']),
        port,
    }
}
