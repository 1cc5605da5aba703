//! Notices about MCP servers and agents whose marked version does not run. Clients get another version then, but gateways
//! read the configs, and follow the mark. Also notices about MCP servers that are hidden by another one with their name.

use domain::model::text::shell_word;
use std::time::Duration;

use super::AiRegistry;
use super::serving::VersionSelection;

/// Maximum number of entries that get a notice of their own. The others are counted.
const NAMED_ENTRIES_MAX: usize = 20;

impl AiRegistry {
    /// Interval at which [`AiRegistry::notices`] should be called.
    pub const NOTICE_INTERVAL: Duration = Duration::from_secs(3);

    /// The current notices. Reads all MCP servers and agents, so call it from a blocking thread.
    pub fn notices(&self) -> Vec<String> {
        let mut notices = Vec::new();
        if self.store.registry.check_readable().is_err() {
            return notices;
        }
        for (namespace, name) in self.mcp.index.names() {
            let server = self.mcp.open_server(&namespace, &name);
            notices.extend(server.and_then(|server| stopped_mark_notice(&server, "MCP server", "mcp")));
        }
        for namespace in self.store.configs.state.config_namespaces() {
            let agents = self.agents.open_all(&namespace).into_iter();
            notices.extend(agents.filter_map(|agent| stopped_mark_notice(&agent, "agent", "agent")));
        }

        if notices.len() > NAMED_ENTRIES_MAX {
            let others = notices.split_off(NAMED_ENTRIES_MAX).len();
            notices.push(format!(
                "gateways have no address for {others} more MCP servers and agents, whose marked version does not run"
            ));
        }
        let duplicates = self.mcp.index.describe_duplicates();
        notices.extend(duplicates.into_iter().take(NAMED_ENTRIES_MAX));
        notices
    }
}

fn stopped_mark_notice(entry: &impl VersionSelection, noun: &str, command: &str) -> Option<String> {
    let catalog = entry.catalog();
    let marked = catalog.marked()?;
    let served = entry.served_or_marked().filter(|served| *served != marked)?;
    let namespace = catalog.entry.key.namespace_id();
    let namespace = namespace.as_public_str();
    let name = catalog.name();

    let problem = format!(
        "version {marked} of {noun} {name} in namespace {namespace} is marked as the latest, but does not run. \
         Clients get {served}, but gateways follow the mark"
    );
    if catalog.is_rolled_back(served) {
        return Some(format!(
            "{problem}: start {marked}, because {served} was rolled back"
        ));
    }
    let [name, served_word] = [name, served].map(shell_word);
    Some(format!(
        "{problem}: start {marked}, or run `rnacos {command} set-latest {name} {served_word} -n {namespace}`"
    ))
}
