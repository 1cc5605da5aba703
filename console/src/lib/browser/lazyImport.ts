// Parts of the console that are loaded when they are needed. A node that was killed does not send them, and one that was
// upgraded has others.

import { type ComponentType, createElement, lazy, useState } from 'react';
import { loadRemainingTranslations } from '../../i18n';

/** Retry interval, ms. */
const AGAIN_MS = 1_000;

/** Whether the node serves another version of the console than this page. */
async function isOther(): Promise<boolean> {
  const script = document.querySelector<HTMLScriptElement>('script[type=module][src]')?.getAttribute('src');
  const response = await fetch(location.pathname, { cache: 'no-store' });
  return response.ok && !!script && !(await response.text()).includes(script);
}

/** Retries until the node responds. Reloading the page is safe because input is saved as a draft. */
async function load<Part>(ask: () => Promise<Part>): Promise<Part> {
  for (;;) {
    try {
      return await ask();
    } catch {
      if (await isOther().catch(() => false)) location.reload();
      await new Promise(resolve => setTimeout(resolve, AGAIN_MS));
    }
  }
}

type PropsOf<Component> = Component extends ComponentType<infer Props extends object> ? Props : never;

export type LazyComponent<Props = object> = ComponentType<Props> & { preload: () => Promise<unknown> };

/**
 * A component by the name under which its file exports it. Once React has shown the fallback of a `Suspense`, it keeps
 * it for 300 ms. A part that was preloaded needs none. Every part but the first page also waits for its translations.
 */
export function lazyComponent<Module, Name extends keyof Module>(
  ask: () => Promise<Module>,
  name: Name,
  { isFirstPage = false } = {},
): LazyComponent<PropsOf<Module[Name]>> {
  type Props = PropsOf<Module[Name]>;
  let loaded: ComponentType<Props> | undefined;
  const translated = async (): Promise<Module> =>
    (await Promise.all([ask(), isFirstPage || loadRemainingTranslations()]))[0];
  const preload = async (): Promise<ComponentType<Props>> =>
    (loaded ??= (await load(translated))[name] as ComponentType<Props>);
  const awaited = lazy(async () => ({ default: await preload() }));
  function Shown(props: Props) {
    // Chosen once: another type would lose the state of the component.
    const [chosen] = useState(() => loaded ?? (awaited as ComponentType<Props>));
    return createElement(chosen, props);
  }
  return Object.assign(Shown, { preload });
}
