// Shared components of the AI registry pages.

import { Fragment, type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { AiKind } from '../../lib/ai/entries';
import { useReadable, useRights } from '../../session';
import { NamespaceOptions } from '../../ui/namespaceLabels';
import { Field } from '../../ui/formField';
import type { Entry, Version } from './entryLoading';

/** Names with their values; those without one are left out. */
export const Facts = ({ facts }: { facts: [string, ReactNode][] }) => (
  <dl className="facts pad">
    {facts
      .filter(([, value]) => Boolean(value))
      .map(([name, value]) => (
        <Fragment key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </Fragment>
      ))}
  </dl>
);

export const Section = ({ title, beside, children }: { title: string; beside?: ReactNode; children: ReactNode }) => (
  <section aria-label={title}>
    <div className="section">
      <h2>{title}</h2>
      {beside && <div className="row">{beside}</div>}
    </div>
    {children}
  </section>
);

/** A collapsible section that renders its content only when opened. */
export function Folded({ title, children }: { title: string; children: () => ReactNode }) {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <details className="pad entry-folded" onToggle={event => setIsOpen(event.currentTarget.open)}>
      <summary>{title}</summary>
      {isOpen && children()}
    </details>
  );
}

/** The state of a version, and its labels. */
export function Marks({ entry, version: { version, state, isRolledBack } }: { entry: Entry; version: Version }) {
  const { t } = useTranslation();
  return (
    <>
      {version === entry.latest && <span className="tag">{t('latest')}</span>}
      {version === entry.marked && version !== entry.latest && <span className="tag">{t('marked, not running')}</span>}
      {isRolledBack && <span className="tag">{t('rolled back')}</span>}
      {state !== 'online' && <span className="tag">{state === 'draft' ? t('draft') : t('offline')}</span>}
      {labelsOf(entry, version).map(label => (
        <span key={label} className="tag gray">
          {label}
        </span>
      ))}
    </>
  );
}

export const labelsOf = (entry: Entry, version: string): string[] =>
  Object.keys(entry.labels).filter(label => entry.labels[label] === version);

/** The plural display name of a kind. */
export function useKindsName(): (kind: AiKind) => string {
  const { t } = useTranslation();
  return kind => ({ mcpServer: t('MCP servers'), agent: t('Agents'), prompt: t('Prompts'), skill: t('Skills') })[kind];
}

/** Chooses one of the namespaces in which the user may add an entry. */
export function NamespaceField({ first }: { first: string }) {
  const { t } = useTranslation();
  const rights = useRights();
  const writable = useReadable('ai').filter(one => rights.any('w', 'ai', one.namespace));
  return (
    <Field name={t('Namespace')}>
      <select name="namespaceId" required defaultValue={first || undefined}>
        <NamespaceOptions of={writable} />
      </select>
    </Field>
  );
}
