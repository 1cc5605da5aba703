// Light, dark, or as the system; rows close together or not. Kept on this computer.

import { useSyncExternalStore } from 'react';

export type Theme = 'system' | 'light' | 'dark';

const system = matchMedia('(prefers-color-scheme: dark)');
const listeners = new Set<() => void>();

export const theme = (): Theme => {
  const kept = localStorage.getItem('theme');
  return kept === 'light' || kept === 'dark' ? kept : 'system';
};

export const isCompact = (): boolean => localStorage.getItem('density') === 'compact';

function show(): void {
  const chosen = theme();
  const { dataset } = document.documentElement;
  dataset['theme'] = chosen === 'system' ? (system.matches ? 'dark' : 'light') : chosen;
  dataset['density'] = isCompact() ? 'compact' : 'normal';
  for (const listener of listeners) listener();
}

export function setAppearance(name: 'theme' | 'density', value: string): void {
  localStorage.setItem(name, value);
  show();
}

const subscribe = (listener: () => void): (() => void) => {
  listeners.add(listener);
  return () => listeners.delete(listener);
};

/** The selected theme, shared by all components that show it. */
export const useTheme = (): Theme => useSyncExternalStore(subscribe, theme);

/** `light` or `dark`, for what is drawn with colours that CSS does not reach. */
export const useShownTheme = (): string =>
  useSyncExternalStore(subscribe, () => document.documentElement.dataset['theme'] ?? 'light');

show();
system.addEventListener('change', show);
