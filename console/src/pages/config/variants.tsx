// Variants: another text for some clients, who they are, and how it ends.

import { useQuery } from '@tanstack/react-query';
import { useDeferredValue, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName, Variant } from '../../api';
import { isAddress, partsOf } from '../../lib/addresses';
import { addressesOf, reach, ruleOf, variantFor } from '../../lib/published';
import { inList } from '../../lib/punctuation';
import { type Change, asVariant, changeOf } from '../../lib/release';
import { Field } from '../../ui/parts';
import { Release } from '../../ui/release';
import type { Published } from '../config';
import { End, GiveToAll } from './ending';

/** The text of a variant for other addresses. */
export const withAddresses = (name: ConfigName, variant: Variant, addresses: string[]): Change =>
  changeOf(name, variant, variant.content, {}, { grayName: variant.grayName, grayRule: JSON.stringify({ ...ruleOf(variant), expr: [...new Set(addresses)].join(',') }) });

/** What is wrong with the rule of a variant as it was typed, to be told beside its field. */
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
    // Clients can be told to send the name of their host instead of an address.
    const names = parts.filter(part => !isAddress(part));
    const known = names.length > 0 ? (await reach(name, kind, names.join(','))).addresses : [];
    const wrong = parts.length === 0 ? expression : names.find(part => !known.includes(part));
    return wrong ? t('“{{text}}” is not an IP address. Enter addresses such as 10.0.0.7, separated by commas.', { text: wrong }) : '';
  };
  return {
    /** Of this text only: whoever goes on typing is left alone. */
    error: found.expression === expression && found.kind === kind ? found.error : '',
    isFine: async (): Promise<boolean> => {
      const error = await look();
      setFound({ expression, kind, error });
      return error === '';
    },
  };
}

/** Whom a variant would reach, among the clients that listen now. */
function Reach({ name, kind, expression }: { name: ConfigName; kind: string; expression: string }) {
  const { t } = useTranslation();
  const asked = useDeferredValue(expression);
  const query = useQuery({
    queryKey: ['reach', name, kind, asked],
    enabled: asked !== '',
    retry: false,
    queryFn: () => reach(name, kind, asked),
  });
  if (asked === '' || !query.data) return null;
  const { listening, reached, addresses } = query.data;
  return (
    <p role="status" className={reached === 0 ? 'warn' : 'second'}>
      {t('Matches {{reached}} of {{listening}} current listeners.', { reached, listening })} {inList(addresses.slice(0, 5))}
      {reached > 5 && ' …'}
    </p>
  );
}

export function AddVariant({ name, published, onClose, onDone }: { name: ConfigName; published: Published; onClose: () => void; onDone: (variant: string) => void }) {
  const { t } = useTranslation();
  const { config, variants, rights } = published;
  const [kind, setKind] = useState('beta');
  const [expression, setExpression] = useState('');
  const rule = useRuleCheck(name, kind, expression);
  const help: Record<string, string> = {
    beta: t('Client IP addresses, separated by commas.'),
    tag: t('Clients that send this tag (Vipserver-Tag).'),
    label: t('Labels of gRPC clients, such as env=blue. All labels must match.'),
  };
  const given = expression.trim();
  const wanted = variantFor(kind, kind === 'beta' ? partsOf(given).join(',') : given);
  const known = variants.find(one => one.grayName === wanted.grayName);
  const ofAddresses = kind === 'beta' ? known : undefined;
  const isTaken = known !== undefined && !ofAddresses;
  const change = ofAddresses ? withAddresses(name, ofAddresses, [...addressesOf(ofAddresses), ...partsOf(given)]) : config && asVariant(changeOf(name, config, config.content), wanted);
  const changes = change && given !== '' && !isTaken ? [change] : [];
  const error = isTaken ? t('A gray release for these clients already exists.') : rule.error;
  return (
    <Release
      title={t('New gray release')}
      action={ofAddresses ? t('Add addresses') : t('Start gray release')}
      changes={changes}
      asked={given}
      allowed={rights}
      isReady={changes.length > 0}
      isValid={rule.isFine}
      onDone={({ isProposed }) => !isProposed && onDone(wanted.grayName)}
      onClose={onClose}
    >
      <Field name={t('Select clients by')}>
        <select value={kind} onChange={event => setKind(event.target.value)}>
          <option value="beta">{t('IP address (beta)')}</option>
          <option value="tag">{t('Client tag')}</option>
          <option value="label">{t('Client labels')}</option>
        </select>
      </Field>
      <Field name={t('Match')} help={help[kind]} error={error}>
        <input name="expression" className="mono" required autoFocus aria-invalid={error !== ''} value={expression} onChange={event => setExpression(event.target.value)} />
      </Field>
      <Reach name={name} kind={kind} expression={expression.trim()} />
      <p className="second">
        {ofAddresses
          ? t('A gray release is already running on {{addresses}}. The new addresses are added to it.', { addresses: inList(addressesOf(ofAddresses)) })
          : t('The gray version starts as a copy of the stable version.')}
      </p>
    </Release>
  );
}

type Asked = 'who' | 'all' | 'end' | null;

interface ActionsProps {
  name: ConfigName;
  published: Published;
  variant: Variant;
  isChanged: boolean;
}

/** Ways on for a variant, and its end. */
export function VariantActions({ name, published, variant, isChanged }: ActionsProps) {
  const { t } = useTranslation();
  const [asked, setAsked] = useState<Asked>(null);
  const shared = { name, published, variant, onClose: () => setAsked(null) };
  const isOfAddresses = ruleOf(variant).type === 'beta';
  return (
    <>
      <button type="button" className="button wide" disabled={isChanged} onClick={() => setAsked('all')}>
        {t('Release to all clients…')}
      </button>
      {isChanged && <p className="help">{t('Publish or discard your changes first.')}</p>}
      {isOfAddresses && (
        <button type="button" className="button wide" onClick={() => setAsked('who')}>
          {t('Edit addresses…')}
        </button>
      )}
      <button type="button" className="button danger wide" onClick={() => setAsked('end')}>
        {t('Stop gray release…')}
      </button>
      {asked === 'who' && <ChangeAddresses {...shared} />}
      {asked === 'all' && <GiveToAll {...shared} />}
      {asked === 'end' && <End {...shared} />}
    </>
  );
}

function ChangeAddresses({ name, published, variant, onClose }: Omit<ActionsProps, 'isChanged'> & { onClose: () => void }) {
  const { t } = useTranslation();
  const [expression, setExpression] = useState(addressesOf(variant).join(', '));
  const rule = useRuleCheck(name, 'beta', expression);
  return (
    <Release
      title={t('Edit addresses')}
      action={t('Save')}
      changes={[withAddresses(name, variant, partsOf(expression))]}
      asked={expression}
      allowed={published.rights}
      isValid={rule.isFine}
      done={t('Updated the addresses of the gray release.')}
      onClose={onClose}
    >
      <Field name={t('Addresses')} help={t('Client IP addresses, separated by commas.')} error={rule.error}>
        <textarea rows={3} className="mono" required autoFocus aria-invalid={rule.error !== ''} value={expression} onChange={event => setExpression(event.target.value)} />
      </Field>
      <Reach name={name} kind="beta" expression={expression.trim()} />
    </Release>
  );
}
