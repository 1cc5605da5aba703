// The export of Activity: one line of JSON for each row of the list, on all its pages.

import { getBlob, saveFile } from '../../api/requests';
import {
  ACTIVITY,
  type ActivityEvent,
  type ActivityFilter,
  type EventVisibility,
  fetchOtherEvents,
  paramsOf,
} from './activityEvents';

/** An event with the fields that every change has, followed by its own. */
function rowOf(event: ActivityEvent): object {
  if (event.act) return event.act;
  const { atMs } = event;
  const at = new Date(atMs).toISOString().slice(0, 19).replace('T', ' ');
  const common = { atMs, at, user: '', address: '' };
  if (event.login) {
    const { user, address, count, node } = event.login;
    return { ...common, user, address, action: `login.${event.login.event}`, target: user, count, node };
  }
  if (event.member) {
    const action = event.isBack ? 'node.reachable' : 'node.unreachable';
    return { ...common, action, target: event.member.address, node: event.member.id };
  }
  const { namespaceId, groupName, name, lastAddress, subscribers } = event.loss;
  const action = event.isBack ? 'service.recovered' : 'service.lost';
  const target = `${namespaceId}:${groupName}:naming/${name}`;
  return { ...common, action, target, namespaceId, groupName, name, lastAddress, subscribers };
}

/** Saves the outages and logins, followed by the changes. These can be a million rows, so they are not parsed. */
export async function exportActivity(wanted: ActivityFilter, sees: EventVisibility): Promise<void> {
  const [events, changes] = await Promise.all([
    fetchOtherEvents(wanted, sees),
    wanted.kind === 'logins' ? '' : getBlob(`${ACTIVITY}/export`, paramsOf(wanted)),
  ]);
  const lines = events.map(event => `${JSON.stringify(rowOf(event))}\n`);
  saveFile(new Blob([...lines, changes]), 'activity.jsonl');
}
