// Formats instance addresses.

/** `ip:port`, with brackets around an IPv6 address. */
export const withPort = ({ ip, port }: { ip: string; port: number | string }): string =>
  ip.includes(':') && !ip.startsWith('[') ? `[${ip}]:${port}` : `${ip}:${port}`;
