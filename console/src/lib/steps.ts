// The steps of a gray release: one client, then a tenth of them, then all.

const TENTH = 0.1;

/** The number of addresses in the next step; `null`: all clients. */
export function nextStep(reached: number, all: number): number | null {
  const next = [1, Math.ceil(all * TENTH)].find(size => size > reached);
  return next === undefined || next >= all ? null : next;
}

/** The addresses of a step: those that have the content keep it. */
export function expandAddresses(reached: string[], all: string[], size: number): string[] {
  const others = all.filter(one => !reached.includes(one));
  return [...reached, ...others.slice(0, Math.max(0, size - reached.length))];
}

/** The address with the fewest clients. `addresses` has one entry for each client. */
export function leastShared(addresses: string[]): string | undefined {
  const counts = new Map<string, number>();
  for (const one of addresses) counts.set(one, (counts.get(one) ?? 0) + 1);
  return [...counts.keys()].sort().sort((one, other) => counts.get(one)! - counts.get(other)!)[0];
}
