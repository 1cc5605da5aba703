// A row of the audit log, as the server returns it.

export interface AuditRow {
  number: number;
  atMs: number;
  user: string;
  address: string;
  action: string;
  target: string;
  /** The reason that the user gave for a publish. */
  reason?: string;
  /** The server's name for what was changed, such as `config` or `mcpServer`. */
  kind?: string;
  namespaceId?: string | null;
  /** The publish bypassed an approval rule. */
  isEmergency?: boolean;
  /** Set for an MCP server, an agent, a prompt or a skill. */
  name?: string;
  version?: string | null;
}
