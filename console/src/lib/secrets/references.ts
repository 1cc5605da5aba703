// References to secrets in the content of a config. The server's rules are in crates/domain/src/secret/reference.rs.

import type { Attributes } from '../../api/configTypes';
import type { AttributeChange } from '../configs/releases';

export const REFERENCE = /\$\{rnacos\.secret\.([\w.-]{1,128})(?:\|(?:json|properties|xml))?\}/g;

export const referenceTo = (name: string, escape?: string): string =>
  `\${rnacos.secret.${name}${escape ? `|${escape}` : ''}}`;

export const referencedNames = (content: string): string[] => [...content.matchAll(REFERENCE)].map(found => found[1]!);

/** The change of `secretVersions` between two versions of a config, if any, in the format of proposals: `api=1,db=3`. */
export function changedPins(before: Attributes | undefined, after: Attributes | undefined): AttributeChange[] {
  const [live = '', proposed = ''] = [before, after].map(one =>
    Object.entries(one?.['secretVersions'] ?? {})
      .map(pin => pin.join('='))
      .join(','),
  );
  return live === proposed ? [] : [{ name: 'secretVersions', live, proposed }];
}
