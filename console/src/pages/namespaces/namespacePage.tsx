// The page of a namespace: its contents and settings. Any user who may read something in it sees this.

import { useQuery } from '@tanstack/react-query';
import { type FormEvent, type ReactNode, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useParams } from 'react-router';
import type { Namespace } from '../../api/configTypes';
import { put, reasonOf } from '../../api/requests';
import { localizeMessage } from '../../i18n/serverMessages';
import { messageOf, sentence } from '../../lib/common/numberAndTimeFormat';
import {
  COLOURS,
  type Colour,
  type NamespaceSettings,
  SETTINGS,
  setEnvironmentKeys,
  settingsIn,
  useSettingsQuery,
} from '../../lib/namespaces/settings';
import { punct } from '../../lib/common/punctuation';
import { fetchRulesPreview, strictest } from '../../lib/namespaces/approvalRules';
import { useProposals } from '../../lib/proposals/pendingProposals';
import { useNamespaces, useReadable, useRefresh, useRights, useSession } from '../../session';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { Empty, Loaded, Missing } from '../../ui/queryStates';
import { NamespaceName, useNamespaceName } from '../../ui/namespaceLabels';
import { PageHeader } from '../../ui/pageHeader';
import { useTitleOf } from '../../ui/proposalLabels';
import { Exemptions } from './approvalExemptions';
import { TooFewApproversHelp } from './approvalRulesDialog';
import { type Asked, Dialogs } from './dialogs';
import { ParentSummary } from './parent';
import { ResourceCounts } from './resourceCounts';
import { Approvers, Consequences, RuleList, canSkipApprovalIn, useRulesPreview } from './approvalRulesSummary';
import { useModes } from './syntaxCheckSettings';

export function NamespacePage() {
  const { t } = useTranslation();
  const { id = '' } = useParams();
  const query = useNamespaces(true);
  const namespace = useReadable().find(one => one.namespace === id);
  if (namespace) return <One key={id} namespace={namespace} />;
  return (
    <>
      <PageHeader title={id} path={<Link to="/namespaces">{t('Namespaces')}</Link>} />
      <Loaded query={query}>
        {() => (
          <Empty title={t('Namespace not found')} about={t('It does not exist, or you do not have access to it.')}>
            <Link to="/namespaces" className="button">
              {t('All namespaces')}
            </Link>
          </Empty>
        )}
      </Loaded>
    </>
  );
}

function One({ namespace }: { namespace: Namespace }) {
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  const query = useSettingsQuery(true);
  const modes = useModes();
  const [asked, ask] = useState<Asked | null>(null);
  const namespaceName = useNamespaceName();
  const id = namespace.namespace;
  const settings = settingsIn(query.data, id);
  const button = (what: Asked, text: string, className = 'button') =>
    isAdministrator && (
      <button type="button" className={className} onClick={() => ask(what)}>
        {text}
      </button>
    );
  return (
    <>
      <PageHeader
        title={namespaceName(id)}
        path={<Link to="/namespaces">{t('Namespaces')}</Link>}
        about={namespace.namespaceDesc}
      >
        <Link to={`/activity?${new URLSearchParams({ namespaceId: id })}`} className="button">
          {t('Activity')}
        </Link>
        {id !== 'public' && button('names', t('Edit…'))}
        {id !== 'public' && button('delete', t('Delete…'), 'button danger')}
      </PageHeader>
      {settings.errors?.map(error => (
        <div key={error} className="note bad" role="alert">
          <p>{sentence(localizeMessage(error))}</p>
        </div>
      ))}
      <Part title={t('Contents')}>
        <ResourceCounts namespaceId={id} />
        <p className="second">
          {t('Namespace ID')} <code>{id}</code>
        </p>
      </Part>
      <Part title={t('Parent')} action={id !== 'public' && button('parent', t('Change parent…'))}>
        <ParentSummary namespace={namespace} />
      </Part>
      <Loaded query={query}>
        {() => (
          <>
            <Part
              title={t('Approval rule')}
              action={button('approvals', strictest(settings.rules) > 0 ? t('Edit rule…') : t('Add rule…'))}
            >
              <Approvals settings={settings} onAsk={ask} />
            </Part>
            <Part title={t('Syntax check')} action={button('syntax', t('Edit syntax check…'))}>
              <ul className="rules">
                {settings.syntax.patterns.map(({ dataId, mode }, at) => (
                  <li key={at}>
                    <code>{dataId}</code>
                    {punct(': ')}
                    <b>{modes[mode]}</b>
                  </li>
                ))}
                <li>
                  {settings.syntax.patterns.length > 0
                    ? t('Other configs with syntax errors')
                    : t('Configs with syntax errors')}
                  {punct(': ')}
                  <b>{modes[settings.syntax.mode]}</b>
                </li>
              </ul>
            </Part>
            <Part title={t('Environment-specific keys')}>
              <Keys settings={settings} />
            </Part>
            {(isAdministrator || settings.colour) && (
              <Part title={t('Color')}>
                {isAdministrator ? <Colours settings={settings} /> : <NamespaceName id={id} />}
              </Part>
            )}
          </>
        )}
      </Loaded>
      {asked && <Dialogs namespace={namespace} what={asked} onAsk={ask} />}
    </>
  );
}

function Part({ title, action, children }: { title: string; action?: ReactNode; children: ReactNode }) {
  return (
    <section className="of-namespace">
      <h2>{title}</h2>
      <div className="stack">
        {children}
        {action && <p>{action}</p>}
      </div>
    </section>
  );
}

function Approvals({
  settings: { namespaceId, rules },
  onAsk,
}: {
  settings: NamespaceSettings;
  onAsk: (what: Asked) => void;
}) {
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  const titleOf = useTitleOf();
  const query = useRulesPreview(namespaceId, rules, isAdministrator);
  const outlook = query.isPlaceholderData ? undefined : query.data;
  // Only administrators may preview rules, but every user can read what the stored ones exempt.
  const stored = useQuery({
    queryKey: ['stored approval rules', namespaceId, rules],
    queryFn: () => fetchRulesPreview(namespaceId),
    enabled: !isAdministrator && strictest(rules) > 0,
  });
  const exemptions = (outlook ?? stored.data)?.exemptions;
  const proposed =
    useProposals().data?.filter(one => one.phase === 'open' && one.rules?.namespaceId === namespaceId) ?? [];
  const isStuck = proposed.length > 0 && !!outlook && outlook.administrators.length <= strictest(rules);
  const canSkipApproval =
    useQuery({
      queryKey: ['may hurry', namespaceId],
      queryFn: () => canSkipApprovalIn(namespaceId),
      enabled: isStuck,
      staleTime: 0,
    }).data ?? false;
  return (
    <>
      <RuleList rules={rules} below={line => outlook && <Approvers line={line} outlook={outlook} />} />
      {proposed.map(one => (
        <p key={one.id}>
          {t('Pending proposal:')} <Link to={`/proposals/${one.id}`}>{titleOf(one)}</Link>
        </p>
      ))}
      {isStuck && <TooFewApproversHelp needed={strictest(rules)} canSkipApproval={canSkipApproval} />}
      <Missing query={query}>{t('Could not determine the eligible approvers.')}</Missing>
      {outlook && <Consequences outlook={outlook} saysLocked={!isStuck} />}
      {exemptions && (
        <Exemptions
          rules={rules}
          exemptions={exemptions}
          onCoverAi={isAdministrator ? () => onAsk('with AI') : undefined}
        />
      )}
    </>
  );
}

function Keys({ settings: { namespaceId, mayDiffer } }: { settings: NamespaceSettings }) {
  const { t } = useTranslation();
  const canWrite = useRights().all('w', 'config', namespaceId);
  const attempt = useBackgroundAction();
  const refresh = useRefresh();
  const [enteredKey, setEnteredKey] = useState('');
  /** The mark that the server has rejected because it matches no key. */
  const [unmatched, setUnmatched] = useState<{ key: string; why: string } | null>(null);
  const add = (key: string, force: boolean): void => {
    setUnmatched(null);
    void attempt(async () => {
      try {
        await setEnvironmentKeys(namespaceId, [key], true, force);
      } catch (error) {
        if (reasonOf(error) !== 'unmatched-mark') throw error;
        setUnmatched({ key, why: messageOf(error) });
        return;
      }
      setEnteredKey('');
      await refresh();
    });
  };
  const submit = (event: FormEvent): void => {
    event.preventDefault();
    add(enteredKey.trim(), false);
  };
  return (
    <>
      <p className="second">{t('Promotion does not overwrite these keys, for example a database address.')}</p>
      {mayDiffer.length === 0 ? (
        <p className="quiet">{t('No keys defined.')}</p>
      ) : (
        <ul className="row kept-keys">
          {mayDiffer.map(key => (
            <li key={key}>
              <code>{key}</code>
              {canWrite && (
                <button
                  type="button"
                  aria-label={t('Remove key {{key}}', { key })}
                  onClick={() => void attempt(() => setEnvironmentKeys(namespaceId, [key], false).then(refresh))}
                >
                  ×
                </button>
              )}
            </li>
          ))}
        </ul>
      )}
      {canWrite && (
        <form className="row" onSubmit={submit}>
          <input
            className="mono"
            size={24}
            required
            pattern=".*\S.*"
            aria-label={t('Key')}
            placeholder="spring.datasource.url"
            value={enteredKey}
            onChange={event => setEnteredKey(event.target.value)}
          />
          <button type="submit" className="button">
            {t('Add key')}
          </button>
        </form>
      )}
      {unmatched && (
        <div className="note warn" role="alert">
          <p>{unmatched.why}</p>
          <button type="button" className="button" onClick={() => add(unmatched.key, true)}>
            {t('Add anyway')}
          </button>
        </div>
      )}
    </>
  );
}

function Colours({ settings: { namespaceId, colour } }: { settings: NamespaceSettings }) {
  const { t } = useTranslation();
  const attempt = useBackgroundAction();
  const refresh = useRefresh();
  /** The optimistic value. Arrow keys change it in quick succession, so requests are serialized. */
  const [pending, setPending] = useState<{ colour: Colour | ''; saved: Promise<void> } | null>(null);
  const names = {
    '': t('No color'),
    red: t('Red'),
    orange: t('Orange'),
    green: t('Green'),
    blue: t('Blue'),
    purple: t('Purple'),
  };
  const choose = (wanted: Colour | ''): void => {
    const saved = Promise.resolve(pending?.saved).then(() =>
      attempt(() => put(SETTINGS, { namespaceId, colour: wanted }).then(refresh)),
    );
    setPending({ colour: wanted, saved });
    void saved.then(() => setPending(now => (now?.saved === saved ? null : now)));
  };
  return (
    <>
      <p className="second">{t('Shown next to the namespace name.')}</p>
      <fieldset className="row colours">
        <legend className="hidden">{t('Color')}</legend>
        {(['', ...COLOURS] as const).map(one => (
          <label key={one} className="pick">
            <input
              type="radio"
              name="colour"
              checked={(pending?.colour ?? colour ?? '') === one}
              onChange={() => choose(one)}
            />
            <span className={one ? `coloured ${one}` : undefined}>{names[one]}</span>
          </label>
        ))}
      </fieldset>
    </>
  );
}
