//! `rnacos machine …`

use std::time::Duration;

use crate::arguments::naming::MachineCommand;
use crate::output::format_count;
use crate::{CommandResult, Context, Output};
use client::ServiceInstance;
use settings::Settings;

pub(super) async fn run(command: &MachineCommand, settings: &Settings) -> CommandResult {
    match command {
        MachineCommand::Get { address, server } => {
            let mut context = Context::read_only(server, settings)?;
            let found = context.client.instances_at_address(address).await?;
            let rows: Vec<_> = found.iter().map(instance_row).collect();
            let head = ["SERVICE", "ADDRESS", "STATE", "OTHERS"];
            let has_no_instance = !found.iter().any(|instance| instance.is_registered);
            let note = if found.is_empty() {
                Some(format!("no instances found at {address}"))
            } else {
                absent_instances_note(address, &found)
            };
            let output = Output::table(context.json, &found, head, &rows);
            let namespaces = found.iter().map(|instance| instance.service.split('/').next());
            Ok(context
                .with_namespace_names(output, namespaces)
                .await?
                .with_stderr_message(note)
                .with_failure_exit_code(has_no_instance))
        }
        MachineCommand::Offline {
            address,
            time,
            yes,
            server,
        } => {
            let mut context = Context::open(server, settings)?;
            let found = context.client.instances_at_address(address).await?;
            let alone = found.iter().filter(|it| it.is_enabled && it.others == 0);
            let alone: Vec<_> = alone
                .map(|it| format!("service {} has no other available instance\n", it.service))
                .collect();
            if !alone.is_empty() || context.is_protected {
                let shown = format!("{}take {address} offline", alone.concat());
                context.confirm_changes(&shown, *yes)?;
            }
            set_instances_enabled(context, address, found, false, *time).await
        }
        MachineCommand::Online { address, server } => {
            let mut context = Context::open(server, settings)?;
            context.confirm_write(&format!("bring {address} online"))?;
            let found = context.client.instances_at_address(address).await?;
            set_instances_enabled(context, address, found, true, None).await
        }
    }
}

fn absent_instances_note(address: &str, found: &[ServiceInstance]) -> Option<String> {
    let absent = found.iter().filter(|instance| !instance.is_registered);
    let lines: Vec<String> = absent
        .map(|instance| {
            format!(
                "instance {} of {} is not registered, and will be offline when it returns\n",
                instance.address, instance.service
            )
        })
        .collect();
    (!lines.is_empty()).then(|| {
        format!(
            "{}to end this, run `rnacos machine online {address}`",
            lines.concat()
        )
    })
}

fn instance_row(it: &ServiceInstance) -> [String; 4] {
    let state = match (it.is_enabled, it.is_healthy) {
        (false, _) => "offline",
        (true, false) => "unhealthy",
        (true, true) => "healthy",
    };
    let others = it.others.to_string();
    [it.service.clone(), it.address.clone(), state.to_owned(), others]
}

async fn set_instances_enabled(
    mut context: Context,
    address: &str,
    found: Vec<ServiceInstance>,
    is_enabled: bool,
    time: Option<Duration>,
) -> CommandResult {
    if found.is_empty() {
        let reason = format!("no instances found at {address}");
        return Ok(Output::success(context.json, &reason)
            .with_stderr_message(Some(format!("rnacos: {reason}")))
            .with_failure_exit_code(true));
    }
    // Instances that are already offline are taken offline again, which replaces their time limit if they have one.
    let chosen: Vec<_> = found
        .iter()
        .filter(|instance| !is_enabled || instance.is_taken_out)
        .collect();
    let updated = context
        .client
        .set_instances_enabled(&chosen, is_enabled, time)
        .await?;
    let mut others = String::new();
    let unchanged = chosen.len().saturating_sub(updated.count);
    if unchanged > 0 {
        others.push_str(&format!(
            "; {} could not be changed",
            format_count(unchanged, "instance")
        ));
    }
    let mut count = updated.count.saturating_sub(updated.open_ended.len()) as u64;
    for instance in &updated.open_ended {
        others.push_str(&format!(
            "\ninstance {} of {}/{}/{} was already offline without a time limit, and stays offline until it is brought online",
            instance.address, instance.service.namespace_id, instance.service.group_name, instance.service.name
        ));
    }
    if is_enabled {
        for it in context
            .client
            .instances_at_address(address)
            .await?
            .iter()
            .filter(|it| !it.is_enabled)
        {
            let is_chosen = chosen
                .iter()
                .any(|one| one.service == it.service && one.address == it.address);
            count = count.saturating_sub(is_chosen.into());
            others.push_str(&format!(
                "\ninstance {} of {} remains offline because it was registered as disabled",
                it.address, it.service
            ));
        }
    }
    let instances = format_count(count, "instance");
    let state = if is_enabled { "online" } else { "offline" };
    let was_in_state = found.iter().all(|instance| instance.is_taken_out != is_enabled);
    let done = match (is_enabled, time) {
        _ if was_in_state && time.is_none() && others.is_empty() => {
            format!("all instances are already {state}")
        }
        (true, _) => format!("brought {instances} online"),
        (false, None) => format!("took {instances} offline"),
        (false, Some(time)) if time.as_secs() % 60 == 0 => format!(
            "took {instances} offline for {}",
            format_count(time.as_secs() / 60, "minute")
        ),
        (false, Some(time)) => format!(
            "took {instances} offline for {}",
            format_count(time.as_secs(), "second")
        ),
    };
    Ok(
        Output::success(context.json, format!("{address}: {done}{others}"))
            .with_failure_exit_code(unchanged > 0),
    )
}
