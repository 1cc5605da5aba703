// A proposal that changes the rules for approvals.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { namespacePath } from '../../lib/namespaces/settings';
import type { Proposal, Rule } from '../../lib/proposals/proposalStatus';
import { NamespaceName } from '../../ui/namespaceLabels';
import { RuleList } from '../namespaces/approvalRulesSummary';

export function Rules({ proposal: { rules, oldRules } }: { proposal: Proposal }) {
  const { t } = useTranslation();
  return (
    <div className="pad stack">
      <h2>
        <Link to={namespacePath(rules!.namespaceId)}>
          <NamespaceName id={rules!.namespaceId} />
        </Link>
      </h2>
      <Side title={t('Previous rules')} rules={oldRules} none={t('Changes do not require approval.')} />
      <Side title={t('Proposed rules')} rules={rules!.rules} none={t('Changes will no longer require approval.')} />
    </div>
  );
}

function Side({ title, rules, none }: { title: string; rules: Rule[]; none: string }) {
  return (
    <section className="stack" aria-label={title}>
      <h3>{title}</h3>
      {rules.length === 0 ? <p>{none}</p> : <RuleList rules={rules} />}
    </section>
  );
}
