// Formats audit rows for display: action, target and link. The server has parsed the target into `subject`.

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
  'namespace.link': say('Parent changed'),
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

const ADMIN_ONLY_AREAS = ['user', 'role', 'permission', 'logins', 'token', 'audit', 'webhook', 'limit', 'follow'];

/** Only administrators get rows with these actions. */
export const isAdminOnlyAction = (action: string): boolean =>
  ADMIN_ONLY_AREAS.some(area => action.startsWith(`${area}.`));

type Subject = AuditRow['subject'];
type Note = Subject['notes'][number];

/** The fields of an audit row that determine its action and target. */
type Row = Pick<AuditRow, 'action' | 'subject'> &
  Partial<Pick<AuditRow, 'kind' | 'isEmergency' | 'name' | 'version' | 'rules'>>;

const findNote = <Type extends Note['type']>({ notes }: Subject, type: Type) =>
  notes.find((note): note is Extract<Note, { type: Type }> => note.type === type);

/** The ID of the proposal that a row is about. */
export const proposalIdOf = ({ subject }: Row): number | undefined => findNote(subject, 'proposal')?.id;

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

/** Notes that say how instances were changed. */
const INSTANCE_CHANGES: Note['type'][] = ['takenOffline', 'broughtOnline', 'weight', 'metadata', 'other'];

const hasOneInstanceChange = ({ notes }: Subject): boolean =>
  notes.filter(note => INSTANCE_CHANGES.includes(note.type)).length === 1;

/** The label for a row, if this note makes its action more specific. */
function labelOfNote(note: Note, { action, subject }: Row): string | false {
  const isSkill = subject.kind === 'skill';
  switch (note.type) {
    case 'grayVersion':
      return action === 'config.remove' ? say('Gray release ended') : say('Gray version published');
    case 'takenOffline':
      return hasOneInstanceChange(subject) && say('Instance taken offline');
    case 'broughtOnline':
      return hasOneInstanceChange(subject) && say('Instance brought online');
    case 'authentication':
      return note.isRequired ? say('Client authentication enabled') : say('Client authentication disabled');
    case 'aiVersion':
      if (note.state === 'draft') return isSkill ? say('Skill draft created') : say('Prompt draft created');
      return (
        note.state === 'offline' && (isSkill ? say('Skill version taken offline') : say('Prompt version taken offline'))
      );
    default:
      return false;
  }
}

/** The translation key for the action of a row. */
export function actionLabelOf(row: Row): string {
  const { action, subject, isEmergency, version } = row;
  return (
    subject.notes.map(note => labelOfNote(note, row)).find(Boolean) ||
    (isEmergency && IN_EMERGENCY[action]) ||
    (version && OF_VERSIONS[action]) ||
    OF_SETTINGS[subject.kind] ||
    ACTION_LABELS[action] ||
    action
  );
}

/** A translation key with its values. A text without values is user input. */
type NoteText = [string, Record<string, string | number>?];

const PERMISSION_ACTIONS: Record<string, string> = { r: say('read'), w: say('write'), rw: say('read and write') };

const SYNTAX_MODES = {
  off: say('syntax check off'),
  warn: say('syntax errors cause a warning'),
  refuse: say('syntax errors are rejected'),
};

const COLOURS = {
  red: say('marked red'),
  orange: say('marked orange'),
  green: say('marked green'),
  blue: say('marked blue'),
  purple: say('marked purple'),
};

function grayVersionText(name: string): NoteText {
  if (name === 'beta') return [say('gray release by IP address'), {}];
  if (name === 'percent') return [say('gray release by percent'), {}];
  const prefix = ['tag_', 'label_'].find(prefix => name.startsWith(prefix));
  return prefix
    ? [say('gray release for {{name}}'), { name: name.slice(prefix.length) }]
    : [say('gray version {{name}}'), { name }];
}

const withServices = ({ services }: { services: boolean }): NoteText[] =>
  services ? [[say('with services'), {}]] : [];

/** Omits what the label of the action already says. */
function textsOfNote(note: Note, subject: Subject, formatTime: (ms: number) => string): NoteText[] {
  switch (note.type) {
    case 'grayVersion':
      return [grayVersionText(note.name)];
    case 'proposal':
      return [[say('proposal {{number}}'), { number: note.id }]];
    case 'more':
      return [[say('and {{count}} more'), { count: note.count }]];
    case 'cluster':
      return [[say('cluster {{name}}'), { name: note.name }]];
    case 'instance':
      return [[note.cluster === 'DEFAULT' ? note.address : `${note.address}:${note.cluster}`]];
    case 'takenOffline': {
      const texts: NoteText[] = hasOneInstanceChange(subject) ? [] : [[say('taken offline'), {}]];
      return note.untilMs === null ? texts : [...texts, [say('until {{time}}'), { time: formatTime(note.untilMs) }]];
    }
    case 'broughtOnline':
      return hasOneInstanceChange(subject) ? [] : [[say('brought online'), {}]];
    case 'weight':
      return [[say('weight {{weight}}'), { weight: note.weight }]];
    case 'metadata':
      return [[say('metadata'), {}]];
    case 'secretVersion':
      return [[say('Version {{version}}'), { version: note.version }]];
    case 'exportedIn':
      return [[note.config]];
    case 'firstAdministrator':
      return [[say('initial administrator'), {}]];
    case 'loginsKept':
      return [[say('existing sessions kept'), {}]];
    case 'role':
      return [[note.name]];
    case 'accountSource':
      return [[note.source]];
    case 'permission':
      return [[note.resource], [PERMISSION_ACTIONS[note.actions] ?? note.actions, {}]];
    case 'value':
      return [[say('set to {{value}}'), { value: note.value }]];
    case 'reset':
      return [[say('reset to default'), {}]];
    case 'syntaxCheck': {
      const mode: NoteText = [SYNTAX_MODES[note.mode], {}];
      return note.exceptions > 0 ? [mode, [say('{{count}} exceptions'), { count: note.exceptions }]] : [mode];
    }
    case 'quota':
      return [[say('at most {{count}} configs'), { count: note.configs }]];
    case 'previousParent':
      return [[say('before: {{parent}}'), { parent: note.parent }], ...withServices(note)];
    case 'parent':
      return [[say('now: {{parent}}'), { parent: note.parent }], ...withServices(note)];
    case 'colour':
      return [[COLOURS[note.colour], {}]];
    case 'environmentKeys':
      return [[say('environment-specific keys: {{keys}}'), { keys: joinList(note.keys) }]];
    case 'other':
      return [[note.text]];
    default:
      return [];
  }
}

function textsOfRules(rules: NonNullable<Row['rules']>): NoteText[] {
  if (rules.length === 0) return [[say('changes need no approval'), {}]];
  return rules.map(({ groupName, dataId, approvals, approverRole: role }) => {
    const values = { patterns: `${groupName || '*'}/${dataId || '*'}`, approvals };
    return role
      ? [say('{{patterns}} (approvals: {{approvals}}, role: {{role}})'), { ...values, role }]
      : [say('{{patterns}} (approvals: {{approvals}})'), values];
  });
}

/** The details of a row other than the name of its target. */
export const notesOf = ({ subject, rules }: Row, formatTime: (ms: number) => string): NoteText[] => [
  ...subject.notes.flatMap(note => textsOfNote(note, subject, formatTime)),
  ...(rules ? textsOfRules(rules) : []),
];

export interface Target {
  /** The primary name: a config, service or user. */
  name: string;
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

/** The target of a row that is about an MCP server, an agent, a prompt or a skill. */
function aiTargetOf({ action, subject, kind = subject.kind, name, version: released }: Row): Target | null {
  if (!isAiKind(kind) || !name) return null;
  const namespaceId = subject.namespaceId ?? 'public';
  const version = released ?? findNote(subject, 'aiVersion')?.version;
  const shared = { name: version ? `${name} ${version}` : name, namespaceId };
  const path = aiPath(kind, namespaceId, name);
  if (action.endsWith('.delete')) return { ...shared, path: version ? path : aiListPath(kind, namespaceId) };
  return { ...shared, path, versions: aiVersionsPath(kind, namespaceId, name, released) };
}

/** The object that a subject names, with its own page. */
function objectOf({ action, subject }: Row): Target {
  const { name } = subject;
  const namespaceId = subject.namespaceId ?? 'public';
  const groupName = subject.groupName ?? '';
  switch (subject.type) {
    case 'config':
      return {
        name,
        namespaceId,
        groupName,
        path: pathOf('config', namespaceId, groupName, name),
        ...(subject.notes.length === 0 && { config: { namespaceId, groupName, dataId: name } }),
      };
    case 'service':
      return { name, namespaceId, groupName, path: pathOf('service', namespaceId, groupName, name) };
    case 'aiEntry':
      return { name, namespaceId };
    case 'secret':
      return { name, namespaceId, path: secretsPath(namespaceId) };
    case 'namespace':
      return { name, isNamespace: true, ...(action !== 'namespace.delete' && { path: namespacePath(name) }) };
    case 'user':
      return { name, ...(action !== 'user.delete' && { path: `/access/effective?user=${encodeURIComponent(name)}` }) };
    case 'role':
      return { name, ...(action !== 'role.delete' && { path: `/access/roles?role=${encodeURIComponent(name)}` }) };
    case 'token':
      return { name, path: '/access/tokens' };
    case 'clientAuthentication':
      return { name: say('Applications'), isText: true, path: '/access/refused' };
    case 'webhook':
      return { name, path: '/webhooks' };
    case 'limit':
      return { name: findNote(subject, 'limit')?.conditions ?? name, path: '/clients/limits' };
    case 'registry':
      return { ...(name ? { name } : { name: say('Remote registry'), isText: true }), path: '/migration/following' };
    default:
      return { name };
  }
}

export function targetOf(row: Row): Target {
  const target = aiTargetOf(row) ?? objectOf(row);
  const proposal = proposalIdOf(row);
  if (proposal === undefined) return target;
  const path = pathOf('proposals', String(proposal));
  const aiKind = AI_GROUPS[target.groupName ?? ''];
  if (!aiKind) return { ...target, path };
  // The Data IDs of the backing configs are meaningless to users.
  return {
    name: aiKind === 'agent' ? say('Agent') : say('MCP server'),
    isText: true,
    namespaceId: target.namespaceId,
    path,
  };
}

/** Whether the action was automatic: the server publishes scheduled proposals and closes those that stay outdated. */
export const isByServer = ({ action, user, address }: Pick<AuditRow, 'action' | 'user' | 'address'>): boolean =>
  action.startsWith('proposal.') && !user && !address;
