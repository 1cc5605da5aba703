// Creating a gray release, editing its rule, and its actions.

import { useQuery } from '@tanstack/react-query';
import { useDeferredValue, useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName, GrayVersion } from '../../api/configTypes';
import { isAddress, partsOf } from '../../lib/common/ipAddresses';
import { loadDraft } from '../../lib/configs/drafts';
import { normalizeLineEndings, restoreLineEndings } from '../../lib/text/lineEndings';
import { addedConflictMarkers, merge } from '../../lib/text/threeWayMerge';
import { addressesOf, listenersOf, fetchGrayReach, ruleOf, grayKeyFor } from '../../lib/configs/publishedVersions';
import { joinList } from '../../lib/common/punctuation';
import { type Change, asGray, changeOf } from '../../lib/configs/releases';
import { useSession } from '../../session';
import { Field } from '../../ui/formField';
import { Release } from '../../ui/release';
import { FIRST_PERCENT } from '../../ui/release/firstGrayStep';
import { UnreachableNodes } from '../clients/unreachableNodes';
import type { Published } from '../config';
import { StopGrayRelease, ReleaseToAll } from './endGrayRelease';
import { Expand, canExpand, usePercentField } from './expandGrayRelease';

/** The same gray version for other addresses. */
const withAddresses = (name: ConfigName, gray: GrayVersion, addresses: string[]): Change =>
  changeOf(
    name,
    gray,
    gray.content,
    {},
    { grayName: gray.grayName, grayRule: JSON.stringify({ ...ruleOf(gray), expr: [...new Set(addresses)].join(',') }) },
  );

/** The entered rule as the server takes it. Addresses and labels are lists. */
const ruleExpression = (kind: string, entered: string): string =>
  kind === 'beta' || kind === 'label' ? partsOf(entered).join(',') : entered.trim();

/** Validates a gray rule, for the error beside its field. */
function useRuleCheck(name: ConfigName, kind: string, expression: string) {
  const { t } = useTranslation();
  const [found, setFound] = useState({ expression: '', kind: '', error: '' });
  const look = async (): Promise<string> => {
    const parts = partsOf(expression);
    if (kind === 'label') {
      const wrong = parts.find(part => !/^[^=]+=/.test(part));
      return wrong ? t('“{{text}}” is not a valid label. Use name=value, such as env=blue.', { text: wrong }) : '';
    }
    if (kind !== 'beta') return '';
    // Clients can be configured to send their host name instead of an address.
    const names = parts.filter(part => !isAddress(part));
    const known = names.length > 0 ? (await fetchGrayReach(name, kind, names.join(','))).addresses : [];
    const wrong = parts.length === 0 ? expression : names.find(part => !known.includes(part));
    return wrong
      ? t('“{{text}}” is not an IP address. Enter addresses such as 10.0.0.7, separated by commas.', { text: wrong })
      : '';
  };
  return {
    /** The error disappears when the user edits the rule. */
    error: found.expression === expression && found.kind === kind ? found.error : '',
    isFine: async (): Promise<boolean> => {
      const error = await look();
      setFound({ expression, kind, error });
      return error === '';
    },
  };
}

/** The current listeners that a gray rule would match. */
function Reach({ name, kind, expression }: { name: ConfigName; kind: string; expression: string }) {
  const { t } = useTranslation();
  const asked = useDeferredValue(expression);
  const query = useQuery({
    queryKey: ['reach', name, kind, asked],
    enabled: asked !== '',
    retry: false,
    queryFn: () => fetchGrayReach(name, kind, asked),
  });
  const silent = useQuery({ queryKey: ['readers', name], queryFn: () => listenersOf(name) }).data?.silent ?? [];
  if (asked === '' || !query.data) return null;
  const { listening, reached, addresses } = query.data;
  return (
    <>
      <p role="status" className={reached === 0 ? 'warn' : 'second'}>
        {t('Matches {{reached}} of {{listening}} current listeners.', { reached, listening })}{' '}
        {joinList(addresses.slice(0, 5))}
        {reached > 5 && ' …'}
      </p>
      <UnreachableNodes ids={silent} />
    </>
  );
}

interface NewProps {
  name: ConfigName;
  published: Published;
  onClose: () => void;
  onDone: (gray: string) => void;
  /** The content of the stable draft has become the gray version, or a proposal for it. */
  onDraftUsed: () => void;
}

export function NewGrayRelease({ name, published, onClose, onDone, onDraftUsed }: NewProps) {
  const { t } = useTranslation();
  const { config, grayVersions, rights } = published;
  const [kind, setKind] = useState('beta');
  const [expression, setExpression] = useState('');
  const { user } = useSession();
  const [draft] = useState(() => loadDraft({ ...name, user, gray: '' }));
  const [usesDraft, setUsesDraft] = useState(true);
  // As for any publish, the draft takes in what was published after it began.
  const merged = useMemo(
    () =>
      draft &&
      config &&
      merge(draft.text, normalizeLineEndings(draft.base), normalizeLineEndings(config.content), {
        mine: '',
        theirs: '',
      }),
    [draft, config],
  );
  const content = merged && usesDraft && config ? restoreLineEndings(config.content, merged.text) : undefined;
  const hasConflicts =
    content !== undefined && (merged!.conflicts > 0 || addedConflictMarkers(content, config!.content).length > 0);
  const draftType = usesDraft && draft?.type ? { type: draft.type } : {};
  const rule = useRuleCheck(name, kind, expression);
  const help: Record<string, string> = {
    beta: t('Client IP addresses, separated by commas.'),
    tag: t('Clients that send this tag (Vipserver-Tag).'),
    label: t('Labels of gRPC clients, such as env=blue. All labels must match.'),
  };
  const share = usePercentField(name, FIRST_PERCENT, { enabled: kind === 'percent' });
  const entered = kind === 'percent' ? share.expression : expression.trim();
  const wanted = grayKeyFor(kind, ruleExpression(kind, entered));
  const known = grayVersions.find(one => one.grayName === wanted.grayName);
  const ofAddresses = kind === 'beta' ? known : undefined;
  const isTaken = known !== undefined && !ofAddresses;
  const change = ofAddresses
    ? withAddresses(name, ofAddresses, [...addressesOf(ofAddresses), ...partsOf(entered)])
    : config &&
      asGray(changeOf(name, config, content ?? config.content, draftType), wanted, share.allowSharedAddresses);
  const changes = change && entered !== '' && !isTaken && (ofAddresses || !hasConflicts) ? [change] : [];
  const error = isTaken ? t('A gray release for these clients already exists.') : rule.error;
  return (
    <Release
      title={t('New gray release')}
      action={ofAddresses ? t('Add addresses') : t('Start gray release')}
      changes={changes}
      asked={entered}
      allowed={rights}
      isReady={changes.length > 0}
      isValid={rule.isFine}
      onDone={({ isProposed }) => {
        if (!ofAddresses && content !== undefined) onDraftUsed();
        if (!isProposed) onDone(wanted.grayName);
      }}
      onClose={onClose}
    >
      <Field name={t('Select clients by')}>
        <select value={kind} onChange={event => setKind(event.target.value)}>
          <option value="beta">{t('Client IP addresses')}</option>
          {!grayVersions.some(one => ruleOf(one).type === 'percent') && (
            <option value="percent">{t('Percentage')}</option>
          )}
          <option value="tag">{t('Client tag')}</option>
          <option value="label">{t('Client labels')}</option>
        </select>
      </Field>
      {kind === 'percent' ? (
        share.field
      ) : (
        <>
          <Field name={t('Gray rule')} help={help[kind]} error={error}>
            <input
              name="expression"
              className="mono"
              required
              autoFocus
              aria-invalid={error !== ''}
              value={expression}
              onChange={event => setExpression(event.target.value)}
            />
          </Field>
          <Reach name={name} kind={kind} expression={ruleExpression(kind, expression)} />
        </>
      )}
      {ofAddresses && (
        <p className="second">
          {t('A gray release is already running on {{addresses}}. The new addresses are added to it.', {
            addresses: joinList(addressesOf(ofAddresses)),
          })}
        </p>
      )}
      {!ofAddresses && draft && (
        <label className="pick">
          <input type="checkbox" checked={usesDraft} onChange={event => setUsesDraft(event.target.checked)} />
          {t('Use my draft as the gray version')}
        </label>
      )}
      {!ofAddresses && (hasConflicts || (content !== undefined && draft?.md5 !== config?.md5)) && (
        <p className="warn" role="alert">
          {t('Your draft is based on an outdated version.')}{' '}
          {hasConflicts
            ? t('Resolve all conflicts first.')
            : t('The changes were merged. Review the result before you publish.')}
        </p>
      )}
      {!ofAddresses && content === undefined && (
        <p className="second">{t('The gray version starts as a copy of the stable version.')}</p>
      )}
    </Release>
  );
}

type Asked = 'who' | 'all' | 'end' | null;

interface ActionsProps {
  name: ConfigName;
  published: Published;
  gray: GrayVersion;
  isChanged: boolean;
}

/** The actions for a gray version. */
export function GrayActions({ name, published, gray, isChanged }: ActionsProps) {
  const { t } = useTranslation();
  const [asked, setAsked] = useState<Asked>(null);
  const shared = { name, published, gray, onClose: () => setAsked(null) };
  const isOfAddresses = ruleOf(gray).type === 'beta';
  return (
    <>
      <button type="button" className="button wide" disabled={isChanged} onClick={() => setAsked('all')}>
        {t('Release to all clients…')}
      </button>
      {isChanged && <p className="help">{t('Publish or discard your changes first.')}</p>}
      {(isOfAddresses || canExpand(gray)) && (
        <button type="button" className="button wide" onClick={() => setAsked('who')}>
          {isOfAddresses ? t('Edit addresses…') : t('Expand…')}
        </button>
      )}
      <button type="button" className="button danger wide" onClick={() => setAsked('end')}>
        {t('Stop gray release…')}
      </button>
      {asked === 'who' &&
        (isOfAddresses ? <ChangeAddresses {...shared} /> : <Expand {...shared} rights={published.rights} />)}
      {asked === 'all' && <ReleaseToAll {...shared} />}
      {asked === 'end' && <StopGrayRelease {...shared} />}
    </>
  );
}

function ChangeAddresses({
  name,
  published,
  gray,
  onClose,
}: Omit<ActionsProps, 'isChanged'> & { onClose: () => void }) {
  const { t } = useTranslation();
  const [expression, setExpression] = useState(addressesOf(gray).join(', '));
  const rule = useRuleCheck(name, 'beta', expression);
  return (
    <Release
      title={t('Edit addresses')}
      action={t('Save')}
      changes={[withAddresses(name, gray, partsOf(expression))]}
      asked={expression}
      allowed={published.rights}
      isValid={rule.isFine}
      done={t('Updated the addresses of the gray release.')}
      onClose={onClose}
    >
      <Field name={t('Addresses')} help={t('Client IP addresses, separated by commas.')} error={rule.error}>
        <textarea
          rows={3}
          className="mono"
          required
          autoFocus
          aria-invalid={rule.error !== ''}
          value={expression}
          onChange={event => setExpression(event.target.value)}
        />
      </Field>
      <Reach name={name} kind="beta" expression={ruleExpression('beta', expression)} />
    </Release>
  );
}
