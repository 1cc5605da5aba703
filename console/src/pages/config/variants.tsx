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
      return wrong ? t('“{{text}}” is no label. Write name=value, such as env=blue.', { text: wrong }) : '';
    }
    if (kind !== 'beta') return '';
    // Clients can be told to send the name of their host instead of an address.
    const names = parts.filter(part => !isAddress(part));
    const known = names.length > 0 ? (await reach(name, kind, names.join(','))).addresses : [];
    const wrong = parts.length === 0 ? expression : names.find(part => !known.includes(part));
    return wrong ? t('“{{text}}” is not an IP address. Write addresses such as 10.0.0.7, separated by commas.', { text: wrong }) : '';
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
      {t('{{reached}} of {{listening}} clients that listen now would get it.', { reached, listening })} {inList(addresses.slice(0, 5))}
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
    beta: t('Addresses of clients, separated by commas.'),
    tag: t('Clients that send this tag (Vipserver-Tag).'),
    label: t('Labels of clients over gRPC, such as env=blue. All must match.'),
  };
  const given = expression.trim();
  const wanted = variantFor(kind, kind === 'beta' ? partsOf(given).join(',') : given);
  const known = variants.find(one => one.grayName === wanted.grayName);
  const ofAddresses = kind === 'beta' ? known : undefined;
  const isTaken = known !== undefined && !ofAddresses;
  const change = ofAddresses ? withAddresses(name, ofAddresses, [...addressesOf(ofAddresses), ...partsOf(given)]) : config && asVariant(changeOf(name, config, config.content), wanted);
  const changes = change && given !== '' && !isTaken ? [change] : [];
  const error = isTaken ? t('These clients have a variant already.') : rule.error;
  return (
    <Release
      title={t('Add a variant (gray release)')}
      action={ofAddresses ? t('Add addresses') : t('Add')}
      changes={changes}
      asked={given}
      allowed={rights}
      isReady={changes.length > 0}
      isValid={rule.isFine}
      onDone={({ isProposed }) => !isProposed && onDone(wanted.grayName)}
      onClose={onClose}
    >
      <Field name={t('Who gets another text')}>
        <select value={kind} onChange={event => setKind(event.target.value)}>
          <option value="beta">{t('Some addresses')}</option>
          <option value="tag">{t('Clients with a tag')}</option>
          <option value="label">{t('Clients with labels')}</option>
        </select>
      </Field>
      <Field name={t('Which')} help={help[kind]} error={error}>
        <input name="expression" className="mono" required autoFocus aria-invalid={error !== ''} value={expression} onChange={event => setExpression(event.target.value)} />
      </Field>
      <Reach name={name} kind={kind} expression={expression.trim()} />
      <p className="second">
        {ofAddresses
          ? t('{{addresses}} have a text of their own already. These addresses get the same one.', { addresses: inList(addressesOf(ofAddresses)) })
          : t('They begin with the text that is published now.')}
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
        {t('Give it to everybody…')}
      </button>
      {isChanged && <p className="help">{t('Publish or discard your changes first.')}</p>}
      {isOfAddresses && (
        <button type="button" className="button wide" onClick={() => setAsked('who')}>
          {t('Change addresses…')}
        </button>
      )}
      <button type="button" className="button danger wide" onClick={() => setAsked('end')}>
        {t('End this variant…')}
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
      title={t('Change addresses')}
      action={t('Save')}
      changes={[withAddresses(name, variant, partsOf(expression))]}
      asked={expression}
      allowed={published.rights}
      isValid={rule.isFine}
      done={t('The variant has other addresses now.')}
      onClose={onClose}
    >
      <Field name={t('Addresses')} help={t('Addresses of clients, separated by commas.')} error={rule.error}>
        <textarea rows={3} className="mono" required autoFocus aria-invalid={rule.error !== ''} value={expression} onChange={event => setExpression(event.target.value)} />
      </Field>
      <Reach name={name} kind="beta" expression={expression.trim()} />
    </Release>
  );
}
