//! Connected applications, whose instances, subscriptions and listeners the lists show.

use harness::grpc::{SdkClient, grpc_address, ignore_pushes, parse_success, wait_for_grpc_ports};
use harness::instances::{GROUP, NAMESPACE, REGISTER_REQUEST_TYPE, Registration};
use proto::nacos::config::{ConfigBatchListenRequest, ConfigChangeBatchListenResponse, ListenContext};
use proto::nacos::naming::{InstanceResponse, SubscribeServiceRequest, SubscribeServiceResponse};

use super::servers::Server;

/// Each application provides the service `large`, subscribes to `small`, and listens to `shared.yaml`.
const APPLICATIONS: usize = 50;
/// The first application also provides, subscribes to and listens to this many services and configs.
const ITEMS_OF_FIRST_APPLICATION: usize = 200;

pub(super) async fn connect(server: &Server, scale: usize) -> anyhow::Result<Vec<SdkClient>> {
    wait_for_grpc_ports(&[server.address]).await?;
    let mut applications = Vec::new();
    for number in 0..APPLICATIONS * scale {
        let client = SdkClient::open(grpc_address(server.address), ignore_pushes()).await?;
        let mut client = client.with_token(server.token.clone());
        register(&mut client, "large", u32::try_from(number)? + 1).await?;
        subscribe(&mut client, "small").await?;
        listen(&mut client, "shared.yaml").await?;
        applications.push(client);
    }
    let first = &mut applications[0];
    register(first, "small", 1).await?;
    for number in 0..ITEMS_OF_FIRST_APPLICATION * scale {
        let service = format!("service-{number}");
        register(first, &service, 1).await?;
        subscribe(first, &service).await?;
        listen(first, &format!("listened-{number}.yaml")).await?;
    }
    Ok(applications)
}

async fn register(client: &mut SdkClient, service: &str, instance: u32) -> anyhow::Result<()> {
    let registration = Registration {
        service,
        instance,
        metadata: "",
    };
    let request = registration.grpc_request(REGISTER_REQUEST_TYPE, &[("zone", "east"), ("version", "1.4.2")]);
    parse_success::<InstanceResponse<'_>>(&client.send_request(&request).await?)?;
    Ok(())
}

async fn subscribe(client: &mut SdkClient, service: &str) -> anyhow::Result<()> {
    let request = SubscribeServiceRequest {
        namespace: NAMESPACE.into(),
        service_name: service.into(),
        group_name: GROUP.into(),
        subscribe: true,
        ..Default::default()
    };
    parse_success::<SubscribeServiceResponse<'_>>(&client.send_request(&request).await?)?;
    Ok(())
}

async fn listen(client: &mut SdkClient, data_id: &str) -> anyhow::Result<()> {
    let context = ListenContext {
        data_id: data_id.into(),
        group: GROUP.into(),
        ..Default::default()
    };
    let request = ConfigBatchListenRequest {
        config_listen_contexts: vec![context],
        ..Default::default()
    };
    parse_success::<ConfigChangeBatchListenResponse<'_>>(&client.send_request(&request).await?)?;
    Ok(())
}
