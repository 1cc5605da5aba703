/** Display names of the remote MCP transports, by their Nacos identifier. */
export const PROTOCOLS: Record<string, string> = { 'mcp-streamable': 'Streamable HTTP', 'mcp-sse': 'SSE' };

/** Other identifiers, such as `stdio`, are shown unchanged. */
export const protocolName = (id: string): string => (Object.hasOwn(PROTOCOLS, id) ? PROTOCOLS[id]! : id);
