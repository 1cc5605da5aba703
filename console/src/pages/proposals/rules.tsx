// A proposal that changes the rules for approvals.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { revealed } from '../../lib/hidden';
import { namespacePath } from '../../lib/namespaces';
import type { Proposal, Rule } from '../../lib/proposals';
import { NamespaceName } from '../../ui/namespace';

export function Rules({ proposal: { rules, oldRules } }: { proposal: Proposal }) {
  const { t } = useTranslation();
  return (
    <div className="pad stack">
      <h2>
        <Link to={namespacePath(rules!.namespaceId)}>
          <NamespaceName id={rules!.namespaceId} />
        </Link>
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
