// A gray release: a new text for some clients, then for more, then for everybody.

import i18next from 'i18next';
import { type Config, type ConfigName, type Variant, remove } from '../../api';
import { partsOf } from '../../lib/addresses';
import { attributesOf } from '../../lib/attributes';
import { NOTHING, type WhichVariant, newest, publishVersion, ruleOf } from './publish';
import { reasonOf } from './reason';

/** Of variants by addresses, tags and labels, as Nacos has them. */
export const PRIORITIES: Record<string, number> = { beta: 2 ** 31 - 1, tag: 2 ** 31 - 2, label: 2 ** 31 - 3 };

/** There is one text for addresses, as in Nacos. */
const OF_ADDRESSES = 'beta';

export const addressesOf = (variant: WhichVariant): string[] => partsOf(ruleOf(variant).expr);

/** Publishes the text of a variant for other clients. */
export const setRule = (name: ConfigName, variant: Variant, expr: string): Promise<unknown> =>
  publishVersion(
    { ...attributesOf(variant), ...name, content: variant.content, type: variant.type, casMd5: variant.md5 },
    { grayName: variant.grayName, grayRule: JSON.stringify({ ...ruleOf(variant), expr }) },
  );

/** Publishes a text for some addresses only. */
export function tryOut(name: ConfigName, config: Config, version: { content: string; type: string; changeMessage: string }, addresses: string[]): Promise<unknown> {
  const grayRule = JSON.stringify({ type: OF_ADDRESSES, expr: addresses.join(','), priority: PRIORITIES[OF_ADDRESSES] });
  return publishVersion({ ...attributesOf(config), ...name, ...version, casMd5: NOTHING }, { grayName: OF_ADDRESSES, grayRule });
}

/** Publishes a variant that has ended once more. */
const begin = (name: ConfigName, variant: Variant, changeMessage: string): Promise<unknown> =>
  publishVersion({ ...attributesOf(variant), ...name, content: variant.content, type: variant.type, casMd5: NOTHING, changeMessage }, variant);

/** Ends a variant. Returns how to begin it again, with the reason that it had. */
export async function end(name: ConfigName, variant: Variant): Promise<() => Promise<unknown>> {
  const reason = await reasonOf(name, variant);
  await remove('v3/console/cs/config/gray', { ...name, grayName: variant.grayName });
  return () => begin(name, variant, reason);
}

/** Gives the text of a variant to everybody, and ends the variant. Returns how to take that back. */
export async function giveToAll(name: ConfigName, config: Config | null, variant: Variant, changeMessage: string): Promise<() => Promise<void>> {
  // After a first try that ended halfway, only the variant is left to end.
  if ((await newest(name))?.content !== variant.content) {
    const { type, encryptedDataKey } = variant;
    await publishVersion({ ...attributesOf(config), ...name, type, encryptedDataKey, content: variant.content, casMd5: config?.md5 ?? NOTHING, changeMessage });
  }
  const beginAgain = await end(name, variant);
  return async () => {
    // The variant first: its clients keep their text all the time.
    await beginAgain();
    if (config) await publishVersion({ ...attributesOf(config), ...name, content: config.content, casMd5: variant.md5, changeMessage: i18next.t('Undone') });
    else await remove('v3/console/cs/config', { ...name });
  };
}
