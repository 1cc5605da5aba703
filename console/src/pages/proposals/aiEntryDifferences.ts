// Finds the attributes of a prompt or skill that a proposal changes, and the versions to compare.

import type { TFunction } from 'i18next';
import type { Resource } from '../../lib/proposals/proposalStatus';
import type { AttributeChange } from '../../lib/configs/releases';

/** Attributes by display name. A missing resource counts as disabled and empty. */
function factsOf(t: TFunction, resource: Resource | null | undefined): Map<string, string> {
  const { description = '', tags = [], owner = '', isDisabled, isPublic, labels = {}, versions = [] } = resource ?? {};
  const states = { draft: t('draft'), online: t('online'), offline: t('offline') };
  return new Map([
    ...Object.entries(labels).map(([label, version]): [string, string] => [
      label === 'latest' ? t('Latest version') : t('Label “{{label}}”', { label }),
      version,
    ]),
    ...versions.map(({ version, state }): [string, string] => [t('Version {{version}}', { version }), states[state]]),
    [t('Description'), description],
    [t('Tags'), tags.map(tag => (tag.includes(',') ? JSON.stringify(tag) : tag)).join(', ')],
    [t('Owner'), owner],
    [t('Disabled'), isDisabled ? t('yes') : t('no')],
    [t('Public scope'), isPublic ? t('yes') : t('no')],
  ]);
}

export function changedFacts(
  t: TFunction,
  before: Resource | null | undefined,
  after: Resource | null | undefined,
): AttributeChange[] {
  const [live, proposed] = [factsOf(t, before), factsOf(t, after)];
  const all = [...new Set([...proposed.keys(), ...live.keys()])].map(name => ({
    name,
    live: live.get(name) ?? '',
    proposed: proposed.get(name) ?? '',
  }));
  return all.filter(one => one.live !== one.proposed);
}

/**
 * Versions from before and after the change; empty for none. A label that moves is compared with where it pointed. A new
 * label, and a version that is new or goes online, is compared with the latest version. A changed draft is compared with itself.
 */
export function comparedVersions(
  before: Resource | null | undefined,
  after: Resource | null | undefined,
): [string, string][] {
  const [old, now] = [new Map(Object.entries(before?.labels ?? {})), new Map(Object.entries(after?.labels ?? {}))];
  const latest = old.get('latest') ?? '';
  const moved = [...new Set(['latest', ...now.keys()])]
    .map((label): [string, string] => [old.get(label) ?? latest, now.get(label) ?? ''])
    .filter(([from, to]) => from !== to);
  const changed = (after?.versions ?? []).flatMap(({ version, state, md5 }): [string, string][] => {
    const stored = before?.versions.find(one => one.version === version);
    if (stored && stored.md5 !== md5) return [[version, version]];
    return !stored || (state === 'online' && stored.state !== 'online') ? [[latest, version]] : [];
  });
  return [...new Map([...moved, ...changed].map(pair => [pair.join(' '), pair])).values()];
}
