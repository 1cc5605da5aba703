// Permission checks for hiding unavailable actions. They mirror the server's (crates/domain/src/access).

import type { Session } from '../../api/sessionTypes';

/** Resource pattern and actions (`r`, `w` or `rw`) of a role. */
export interface Permission {
  resource: string;
  action: string;
}

export type Action = 'r' | 'w';
export type Kind = 'config' | 'naming' | 'ai' | 'secret';

/** Whether `pattern` matches the whole text. `*` represents any number of characters. */
export function matches(pattern: string, text: string): boolean {
  const parts = pattern.split('*').map(part => part.replace(/[.+?^${}()|[\]\\]/g, '\\$&'));
  return new RegExp(`^${parts.join('.*')}$`, 's').test(text);
}

/** Whether a pattern can match a resource of this kind in this namespace. Without a namespace: in any. */
function mayMatch(pattern: string, kind: Kind, namespaceId?: string): boolean {
  const [namespace = '', group, ...rest] = pattern.split(':');
  // In a pattern with fewer colons, a `*` also represents the missing parts.
  if (group === undefined || rest.length === 0) return pattern.includes('*');
  const ofKind = rest.join(':').split('/')[0]!;
  return (namespaceId === undefined || matches(namespace, namespaceId)) && matches(ofKind, kind);
}

/** A `*` in place of the type does not match secrets. */
const appliesTo = (pattern: string, kind: Kind): boolean => kind !== 'secret' || /^[^:]*:[^:]*:secret\//.test(pattern);

export class Rights {
  /** Without permissions in the session, the user may do everything. */
  constructor(private readonly session: Pick<Session, 'permissions'>) {}

  private some(action: Action, fits: (resource: string) => boolean): boolean {
    const { permissions } = this.session;
    return !permissions || permissions.some(one => one.action.includes(action) && fits(one.resource));
  }

  /** For one config or service. */
  one(action: Action, kind: Kind, namespaceId: string, groupName: string, name: string): boolean {
    return this.some(
      action,
      resource => appliesTo(resource, kind) && matches(resource, `${namespaceId}:${groupName}:${kind}/${name}`),
    );
  }

  /** For one MCP server, agent, prompt or skill. */
  ai(action: Action, namespaceId: string, name: string): boolean {
    return this.one(action, 'ai', namespaceId, 'DEFAULT_GROUP', name);
  }

  /** For something in a namespace, or in any. */
  any(action: Action, kind: Kind, namespaceId?: string): boolean {
    return this.some(action, resource => appliesTo(resource, kind) && mayMatch(resource, kind, namespaceId));
  }

  /** A list of secrets contains no values, so write permission is also sufficient. */
  listsSecrets(namespaceId?: string): boolean {
    return this.any('r', 'secret', namespaceId) || this.any('w', 'secret', namespaceId);
  }

  /** For everything in a namespace. */
  all(action: Action, kind: Kind, namespaceId: string): boolean {
    return this.one(action, kind, namespaceId, '*', '*');
  }
}
