// What a proposal changes besides texts: attributes, the rule of a variant, and rules for approvals.

import { useTranslation } from 'react-i18next';
import { revealed } from '../../lib/hidden';
import type { Proposal, ProposedText, Rule } from '../../lib/proposals';
import { NamespaceName } from '../../ui/namespace';

const quoted = (value: unknown): string => revealed(JSON.stringify(String(value)));

/** One line for each attribute that changes. The rule of a variant is shown even if it stays: it says who gets the text. */
export function Attributes({ text: { type, attributes, changedAttributes }, isVariant }: { text: ProposedText; isVariant: boolean }) {
  const changed = changedAttributes ?? [];
  // A node of version 0.3 tells only the new values, so all of them are shown.
  const isStated = (name: string): boolean => !changedAttributes || (isVariant && name.startsWith('gray') && !changed.some(one => one.name === name));
  const stated = attributes ? Object.entries({ type, ...attributes }).filter(([name]) => isStated(name)) : [];
  const lines = [...changed.map(({ name, live, proposed }) => `${name}: ${quoted(live)} → ${quoted(proposed)}`), ...stated.map(([name, value]) => `${name}: ${quoted(value)}`)];
  if (lines.length === 0) return null;
  return (
    <div className="pad mono attributes">
      {lines.map(line => (
        <p key={line}>{line}</p>
      ))}
    </div>
  );
}

export function Rules({ proposal: { rules, oldRules } }: { proposal: Proposal }) {
  const { t } = useTranslation();
  return (
    <div className="pad stack">
      <h2>
        <NamespaceName id={rules!.namespaceId} />
      </h2>
      <RuleList title={t('Rules before')} rules={oldRules} none={t('No change needs an approval.')} />
      <RuleList title={t('Proposed rules')} rules={rules!.rules} none={t('No change needs an approval any more.')} />
    </div>
  );
}

function RuleList({ title, rules, none }: { title: string; rules: Rule[]; none: string }) {
  const { t } = useTranslation();
  return (
    <section className="stack" aria-label={title}>
      <h3>{title}</h3>
      {rules.length === 0 && <p>{none}</p>}
      {rules.map((rule, at) => (
        <p key={at}>{t('{{count}} others must approve changes of {{name}}', { count: rule.approvals, name: revealed(`${rule.groupName || '*'}/${rule.dataId || '*'}`) })}</p>
      ))}
    </section>
  );
}
