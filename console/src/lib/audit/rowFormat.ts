// Formats audit rows for display: action, target and link.

import type { AuditRow } from '../../api/auditTypes';
import type { ConfigName } from '../../api/configTypes';
import { AI_GROUPS, aiListPath, aiPath, aiVersionsPath, isAiKind } from '../ai/entries';
import { namespacePath } from '../namespaces/settings';
import { pathOf, secretsPath } from '../navigation/paths';
import { joinList } from '../common/punctuation';

/** Marks a translation key, so that the translation test finds it. */
const say = (text: string): string => text;

/** Action labels, keyed by API name. */
export const ACTION_LABELS: Record<string, string> = {
  'config.publish': say('Config published'),
  'config.remove': say('Config deleted'),
  'secret.set': say('Secret set'),
  'secret.delete': say('Secret deleted'),
  'secret.export': say('Secret exported'),
  'namespace.create': say('Namespace created'),
  'namespace.update': say('Namespace changed'),
  'namespace.delete': say('Namespace deleted'),
  'service.create': say('Service created'),
  'service.update': say('Service changed'),
  'service.delete': say('Service deleted'),
  'cluster.update': say('Health check changed'),
  'instance.update': say('Instance changed'),
  'user.create': say('User created'),
  'user.password': say('Password changed'),
  'user.delete': say('User deleted'),
  'user.login': say('Roles changed at login'),
  'user.link': say('External account linked'),
  'user.lock': say('User locked'),
  'user.unlock': say('User unlocked'),
  'role.bind': say('Role assigned'),
  'role.unbind': say('Role revoked'),
  'role.delete': say('Role deleted'),
  'permission.grant': say('Permission added'),
  'permission.revoke': say('Permission revoked'),
  'logins.require': say('Client authentication changed'),
  'token.create': say('Token created'),
  'token.revoke': say('Token revoked'),
  'switch.set': say('Server switch changed'),
  'audit.lost': say('Audit record lost'),
  'proposal.open': say('Change proposed'),
  'proposal.change': say('Proposal updated'),
  'proposal.schedule': say('Proposal scheduled'),
  'proposal.approve': say('Proposal approved'),
  'proposal.reject': say('Proposal rejected'),
  'proposal.withdraw': say('Proposal withdrawn'),
  'proposal.publish': say('Proposal published'),
  'proposal.fail': say('Proposal missed its schedule'),
  'approvals.set': say('Approval rules changed'),
  'webhook.add': say('Webhook added'),
  'webhook.set': say('Webhook changed'),
  'webhook.remove': say('Webhook deleted'),
  'limit.add': say('Limit added'),
  'limit.remove': say('Limit removed'),
  'follow.begin': say('Sync started'),
  'follow.pause': say('Sync paused'),
  'follow.resume': say('Sync resumed'),
  'follow.confirm': say('Sync deletions confirmed'),
  'follow.finish': say('Sync finished'),
  'mcp.change': say('MCP server changed'),
  'mcp.delete': say('MCP server deleted'),
  'agent.change': say('Agent changed'),
  'agent.delete': say('Agent deleted'),
  'prompt.change': say('Prompt changed'),
  'prompt.delete': say('Prompt deleted'),
  'skill.change': say('Skill changed'),
  'skill.delete': say('Skill deleted'),
};

/** Only administrators get rows with these actions. */
export const isAdminOnlyAction = (action: string): boolean =>
  /^(user|role|permission|logins|token|audit|webhook|limit|follow)\./.test(action);

/** The fields of an audit row that determine its action. */
type Row = Pick<AuditRow, 'action' | 'target'> &
  Partial<Pick<AuditRow, 'namespaceId' | 'isEmergency' | 'name' | 'version'>> & { kind?: string };

/** For rows that name a version. */
const OF_VERSIONS: Record<string, string> = {
  'mcp.change': say('MCP server released'),
  'agent.change': say('Agent released'),
  'prompt.change': say('Prompt released'),
  'skill.change': say('Skill published'),
  'mcp.delete': say('MCP server version deleted'),
  'agent.delete': say('Agent version deleted'),
  'prompt.delete': say('Prompt version deleted'),
  'skill.delete': say('Skill version deleted'),
};

/** The server stores these as switches. */
const OF_SETTINGS: Record<string, string> = {
  syntaxRule: say('Syntax check changed'),
  quota: say('Quota changed'),
  namespaceSetting: say('Namespace settings changed'),
};

const IN_EMERGENCY: Record<string, string> = {
  'config.publish': say('Emergency publish'),
  'config.remove': say('Emergency deletion'),
};

/** Labels that depend on both the action and the target. */
const CLEARER: [RegExp, string][] = [
  [/^config\.publish .* variant \S+$/s, say('Gray version published')],
  [/^config\.remove .* variant \S+$/s, say('Gray release ended')],
  [/^instance\.update .* \(taken out(?: until [^(),]*)?\)$/s, say('Instance taken offline')],
  [/^instance\.update .* \(put back\)$/s, say('Instance brought online')],
  [/^logins\.require true$/, say('Client authentication enabled')],
  [/^logins\.require false$/, say('Client authentication disabled')],
];

/** The translation key for the action of a row. */
export function actionLabelOf({ action, target, kind = '', isEmergency, version }: Row): string {
  const clearer = CLEARER.find(([pattern]) => pattern.test(`${action} ${target}`))?.[1];
  return (
    clearer ||
    (isEmergency && IN_EMERGENCY[action]) ||
    (version && OF_VERSIONS[action]) ||
    OF_SETTINGS[kind] ||
    ACTION_LABELS[action] ||
    action
  );
}

/** Details of a target other than its name. */
const NOTES: [RegExp, string][] = [
  [/^variant beta$/, say('gray release by IP address')],
  [/^variant percent$/, say('gray release by percent')],
  [/^variant (?:tag|label)_(?<name>\S+)$/, say('gray release for {{name}}')],
  [/^variant (?<name>\S+)$/, say('gray version {{name}}')],
  [/^cluster (?<name>\S+)$/, say('cluster {{name}}')],
  [/^proposal (?<number>\d+)$/, say('proposal {{number}}')],
  [/^and (?<count>\d+) more$/, say('and {{count}} more')],
  [/^taken out until (?<time>.*)$/, say('until {{time}}')],
  [/^taken out$/, say('taken offline')],
  [/^put back$/, say('brought online')],
  [/^weight (?<weight>\S+)$/, say('weight {{weight}}')],
  [/^metadata$/, say('metadata')],
  [/^logins stay valid$/, say('existing sessions kept')],
  [/^the first administrator$/, say('initial administrator')],
];

type Note = [string, Record<string, string | number>?];

/** The notes of a row as translation keys with values. A note without values is user input. `show` formats a timestamp. */
export function notesOf({ more, notes }: Pick<Target, 'more' | 'notes'>, show: (ms: number) => string): Note[] {
  if (notes) return notes;
  const [, place = '', others = '', changes = ''] =
    /^((?:variant |cluster |proposal )?[^\s(]\S*)?(?: (and \d+ more))?(?: ?\((.*)\))?$/.exec(more) ?? [];
  // Already implied by the action.
  const isTold = /^(taken out|put back)$/.test(changes);
  const parts = [place.replace(/:DEFAULT$/, ''), others, ...(isTold ? [] : changes.split(', '))].filter(Boolean);
  return parts.map(part => {
    for (const [pattern, text] of NOTES) {
      const groups = pattern.exec(part)?.groups ?? (pattern.test(part) ? {} : undefined);
      if (groups)
        return [
          text,
          'time' in groups
            ? { time: show(Date.parse(groups['time'].replace(' UTC', 'Z').replace(' ', 'T'))) }
            : { ...groups },
        ];
    }
    return [part];
  });
}

export interface Target {
  /** The primary name: a config, service or user. */
  name: string;
  /** The rest of the text. */
  more: string;
  /** Translatable notes that replace the raw remainder. */
  notes?: Note[];
  /** The name is the id of a namespace, or a text to translate. */
  isNamespace?: true;
  isText?: true;
  namespaceId?: string;
  groupName?: string;
  /** The path of the target's page. */
  path?: string;
  /** A config, whose diff can be shown. */
  config?: ConfigName;
  /** For an AI entry, the page with the diff and the rollback. */
  versions?: string;
}

/** `namespace:group:config/name` or `namespace:group:naming/name`. Names of services may have spaces and colons. */
const RESOURCE = /^(?<namespaceId>[^:]*):(?<groupName>.*?):(?<kind>config|naming|ai)\/(?<name>.*)$/s;

/** Patterns for the text after the name, keyed by the first word of the action. */
const MORE: Record<string, RegExp> = {
  config: / (variant \S+)$/,
  cluster: / (cluster \S+)$/,
  proposal: / (proposal \d+(?: and \d+ more)?)$/,
  instance: / (\S+(?: and \d+ more)?(?: \([^()]*\))?)$/,
  user: / (\((?:logins stay valid|the first administrator)\))$/,
};

/** Keyed by the last word of a permission. */
const RIGHTS: Record<string, string> = { r: say('read'), w: say('write'), rw: say('read and write') };

/** Rows that are not about a config or a service, by the first word of the action. */
const OTHERS: Record<string, (target: string, action: string) => Omit<Target, 'more'> | undefined> = {
  user: (target, action) => {
    const [, name = target, roles = ''] = /^user\.(login|link)$/.test(action)
      ? (/^(.*?) \((.*)\)$/s.exec(target) ?? [])
      : [];
    return { name, ...(roles && { notes: [[roles]] }), ...(action !== 'user.delete' && { path: rightsOf(name) }) };
  },
  role: target => {
    const [, role, user] = /^(\S+) (.+)$/s.exec(target) ?? [];
    return role && user ? { name: user, notes: [[role]], path: rightsOf(user) } : undefined;
  },
  permission: target => {
    const [, role, resource, action] = /^(.+) (\S+) (r|w|rw)$/s.exec(target) ?? [];
    return role
      ? {
          name: role,
          notes: [[resource!], [RIGHTS[action!]!, {}]],
          path: `/access/roles?role=${encodeURIComponent(role)}`,
        }
      : undefined;
  },
  token: (target, action) => {
    const [, name, role] = (action === 'token.create' && /^(.+) (\S+)$/s.exec(target)) || [];
    return { name: name ?? target, ...(role && { notes: [[role]] }), path: '/access/tokens' };
  },
  namespace: (name, action) => ({
    name,
    isNamespace: true,
    ...(action !== 'namespace.delete' && { path: namespacePath(name) }),
  }),
  secret: target => {
    const [, namespace, name, version, config] =
      /^([^:]*):\*:secret\/(\S+)(?: version (\d+))?(?: in (.+))?$/s.exec(target) ?? [];
    const namespaceId = namespace || 'public';
    const notes: Note[] = config ? [[config]] : version ? [[say('Version {{version}}'), { version }]] : [];
    return name ? { name, namespaceId, path: secretsPath(namespaceId), notes } : undefined;
  },
  approvals: name => ofNamespace(name),
  switch: target => {
    const [name, value] = nameAndValue(target);
    return { name, notes: [value === '' ? [say('reset to default'), {}] : [say('set to {{value}}'), { value }]] };
  },
  logins: () => ({ name: say('Applications'), isText: true, path: '/access/refused' }),
  webhook: name => ({ name, path: '/webhooks' }),
  limit: name => ({ name, path: '/clients/limits' }),
  follow: name => ({
    ...(name ? { name } : { name: say('Remote registry'), isText: true }),
    path: '/migration/following',
  }),
};

const rightsOf = (user: string): string => `/access/effective?user=${encodeURIComponent(user)}`;

const ofNamespace = (id: string): Omit<Target, 'more'> => ({
  name: id || 'public',
  isNamespace: true,
  path: namespacePath(id || 'public'),
});

function nameAndValue(target: string): [string, string] {
  const [name = '', ...value] = target.split('=');
  return [name, value.join('=')];
}

/** Possible fields of a setting's value. */
interface Setting {
  mode?: string;
  patterns?: unknown[];
  quota?: number;
  colour?: string | null;
  mayDiffer?: string[];
}

const MODES: Record<string, string> = {
  off: say('syntax check off'),
  warn: say('syntax errors cause a warning'),
  refuse: say('syntax errors are rejected'),
};

const COLOURS: Record<string, string> = {
  red: say('marked red'),
  orange: say('marked orange'),
  green: say('marked green'),
  blue: say('marked blue'),
  purple: say('marked purple'),
};

/** A setting in words. The row has no value if that is long, and an empty one if the setting was removed. */
function notesOfSetting(value: string): Note[] {
  if (value === '') return [[say('reset to default'), {}]];
  let setting: Setting;
  try {
    setting = (JSON.parse(value) as Setting | null) ?? {};
  } catch {
    return [];
  }
  const { mode = '', patterns, quota, colour, mayDiffer } = setting;
  const notes: Note[] = [MODES[mode], COLOURS[colour ?? '']].flatMap(text => (text ? [[text, {}]] : []));
  if (patterns?.length) notes.push([say('{{count}} exceptions'), { count: patterns.length }]);
  if (quota !== undefined) notes.push([say('at most {{count}} configs'), { count: quota }]);
  if (mayDiffer?.length) notes.push([say('environment-specific keys: {{keys}}'), { keys: joinList(mayDiffer) }]);
  return notes;
}

/** `syntax:prod={…}`, `namespace:prod={…}`, `quota:namespace:prod={…}` or `quota:group:shop={…}`. */
function ofSetting(target: string): Target {
  const [name, value] = nameAndValue(target);
  const group = /^quota:group:(.*)$/s.exec(name)?.[1];
  return {
    ...(group ? { name: group } : ofNamespace(name.split(':').at(-1)!)),
    more: '',
    notes: notesOfSetting(value),
  };
}

export function targetOf(row: Row): Target {
  const { action, target, kind = '', version } = row;
  if (isAiKind(kind) && row.name) {
    const namespaceId = row.namespaceId || 'public';
    const shared = { name: version ? `${row.name} ${version}` : row.name, more: '', namespaceId };
    if (action.endsWith('.delete'))
      return { ...shared, path: version ? aiPath(kind, namespaceId, row.name) : aiListPath(kind, namespaceId) };
    return {
      ...shared,
      path: aiPath(kind, namespaceId, row.name),
      versions: aiVersionsPath(kind, namespaceId, row.name, version),
    };
  }
  if (kind in OF_SETTINGS) return ofSetting(target);
  const about = action.split('.')[0]!;
  const more = MORE[about]?.exec(target)?.[1] ?? '';
  const whole = more ? target.slice(0, -more.length - 1) : target;
  const found = /^(config|service|cluster|instance|proposal|prompt|skill)$/.test(about)
    ? RESOURCE.exec(whole)?.groups
    : undefined;
  const number = /^proposal (\d+)/.exec(more)?.[1];
  const proposal = number && pathOf('proposals', number);
  // A proposal for rules names their namespace.
  if (!found)
    return {
      ...(proposal ? { ...ofNamespace(whole), path: proposal } : (OTHERS[about]?.(whole, action) ?? { name: whole })),
      more,
    };
  const [namespaceId, groupName, name] = [found['namespaceId'] || 'public', found['groupName']!, found['name']!];
  if (found['kind'] === 'ai')
    return {
      name,
      more,
      namespaceId,
      path: proposal || aiListPath(about === 'skill' ? 'skill' : 'prompt', namespaceId),
    };
  // The Data IDs of the backing configs are meaningless to users.
  const stored = proposal && AI_GROUPS[groupName];
  if (stored)
    return {
      name: stored === 'agent' ? say('Agent') : say('MCP server'),
      isText: true,
      more,
      namespaceId,
      path: proposal,
    };
  const isConfig = found['kind'] === 'config';
  const path = proposal || pathOf(isConfig ? 'config' : 'service', namespaceId, groupName, name);
  return {
    name,
    more,
    namespaceId,
    groupName,
    path,
    ...(isConfig && !more && { config: { namespaceId, groupName, dataId: name } }),
  };
}

/** Whether the action was automatic: the server publishes scheduled proposals and closes those that stay outdated. */
export const isByServer = ({ action, user, address }: Pick<AuditRow, 'action' | 'user' | 'address'>): boolean =>
  action.startsWith('proposal.') && !user && !address;
