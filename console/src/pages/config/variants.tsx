// Variants: another text for some clients, who they are, and how it ends.

import { useQuery } from '@tanstack/react-query';
import { Suspense, useDeferredValue, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { type Config, type ConfigName, type Variant, get, remove } from '../../api';
import { isAddress, partsOf } from '../../lib/addresses';
import { attributesOf } from '../../lib/attributes';
import { text } from '../../lib/form';
import { part } from '../../lib/part';
import { useRefresh } from '../../session';
import { Field, FormDialog, STAY } from '../../ui/parts';
import { useTell } from '../../ui/told';
import type { Published } from '../config';
import { NOTHING, type WhichVariant, isConflict, publishVersion, ruleOf, variantsOf } from './publish';
import { joined, reasonOf } from './reason';
import { PRIORITIES, addressesOf, end, giveToAll, setRule } from './release';

const Difference = part(() => import('../../ui/editor'), 'Difference');

/** Who sees a variant: the first addresses, a tag, or labels. */
export function useVariantName(): (variant: WhichVariant) => string {
  const { t } = useTranslation();
  return variant => {
    const { type, expr } = ruleOf(variant);
    if (type === 'tag') return t('Tag {{tag}}', { tag: expr });
    if (type !== 'beta') return expr;
    const all = addressesOf(variant);
    return `${all.slice(0, 2).join(', ')}${all.length > 2 ? ` +${all.length - 2}` : ''}`;
  };
}

interface Reached {
  listening: number;
  reached: number;
  addresses: string[];
}

export const reach = (name: ConfigName, kind: string, expression: string): Promise<Reached> =>
  get('v3/console/rnacos/configs/reach', { ...name, grayType: kind, grayRuleExp: expression });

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
      {t('{{reached}} of {{listening}} clients that listen now would get it.', { reached, listening })} {addresses.slice(0, 5).join(', ')}
      {reached > 5 && ' …'}
    </p>
  );
}

export function AddVariant({ name, published, onClose, onDone }: { name: ConfigName; published: Published; onClose: () => void; onDone: (variant: string) => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const { config, variants } = published;
  const [kind, setKind] = useState('beta');
  const [expression, setExpression] = useState('');
  const rule = useRuleCheck(name, kind, expression);
  const help: Record<string, string> = {
    beta: t('Addresses of clients, separated by commas.'),
    tag: t('Clients that send this tag (Vipserver-Tag).'),
    label: t('Labels of clients over gRPC, such as env=blue. All must match.'),
  };
  // There is one text for addresses, as in Nacos.
  const ofAddresses = kind === 'beta' ? variants.find(one => one.grayName === 'beta') : undefined;
  const add = async (expr: string): Promise<string> => {
    const grayName = kind === 'beta' ? 'beta' : `${kind}_${expr}`;
    const grayRule = JSON.stringify({ type: kind, expr, priority: PRIORITIES[kind] });
    try {
      await publishVersion({ ...attributesOf(config), ...name, content: config?.content ?? '-', casMd5: NOTHING }, { grayName, grayRule });
    } catch (error) {
      if (isConflict(error)) throw new Error(t('Somebody has added a variant for these clients. Close this and open it.'), { cause: error });
      throw error;
    }
    return grayName;
  };
  return (
    <FormDialog
      title={t('Add a variant (gray release)')}
      action={ofAddresses ? t('Add addresses') : t('Add')}
      onClose={onClose}
      onDo={async form => {
        if (!(await rule.isFine())) return STAY;
        const given = text(form, 'expression');
        if (ofAddresses) {
          const all = new Set([...addressesOf(ofAddresses), ...partsOf(given)]);
          await setRule(name, ofAddresses, [...all].join(','));
        }
        const grayName = ofAddresses?.grayName ?? (await add(given));
        await refresh();
        return onDone(grayName);
      }}
    >
      <Field name={t('Who gets another text')}>
        <select value={kind} onChange={event => setKind(event.target.value)}>
          <option value="beta">{t('Some addresses')}</option>
          <option value="tag">{t('Clients with a tag')}</option>
          <option value="label">{t('Clients with labels')}</option>
        </select>
      </Field>
      <Field name={t('Which')} help={help[kind]} error={rule.error}>
        <input name="expression" className="mono" required autoFocus aria-invalid={rule.error !== ''} value={expression} onChange={event => setExpression(event.target.value)} />
      </Field>
      <Reach name={name} kind={kind} expression={expression.trim()} />
      <p className="second">
        {ofAddresses
          ? t('{{addresses}} have a text of their own already. These addresses get the same one.', { addresses: addressesOf(ofAddresses).join(', ') })
          : t('They begin with the text that is published now.')}
      </p>
    </FormDialog>
  );
}

type Asked = 'who' | 'all' | 'end' | null;

interface ActionsProps {
  name: ConfigName;
  published: Published;
  variant: Variant;
  isChanged: boolean;
  /** The text for everyone else is the one from before again. */
  onRestored: () => void;
}

/** Ways on for a variant, and its end. */
export function VariantActions({ name, published, variant, isChanged, onRestored }: ActionsProps) {
  const { t } = useTranslation();
  const [asked, setAsked] = useState<Asked>(null);
  const close = (): void => setAsked(null);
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
      {asked === 'who' && <ChangeAddresses name={name} variant={variant} onClose={close} />}
      {asked === 'all' && <GiveToAll name={name} config={published.config} variant={variant} onClose={close} onRestored={onRestored} />}
      {asked === 'end' && <End name={name} variant={variant} onClose={close} />}
    </>
  );
}

function ChangeAddresses({ name, variant, onClose }: { name: ConfigName; variant: Variant; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const [expression, setExpression] = useState(addressesOf(variant).join(', '));
  const rule = useRuleCheck(name, 'beta', expression);
  return (
    <FormDialog
      title={t('Change addresses')}
      action={t('Save')}
      onClose={onClose}
      onDo={async () => {
        if (!(await rule.isFine())) return STAY;
        await setRule(name, variant, partsOf(expression).join(','));
        return refresh();
      }}
    >
      <Field name={t('Addresses')} help={t('Addresses of clients, separated by commas.')} error={rule.error}>
        <textarea rows={3} className="mono" required autoFocus aria-invalid={rule.error !== ''} value={expression} onChange={event => setExpression(event.target.value)} />
      </Field>
      <Reach name={name} kind="beta" expression={expression.trim()} />
    </FormDialog>
  );
}

interface GiveProps {
  name: ConfigName;
  config: Config | null;
  variant: Variant;
  onClose: () => void;
  onRestored: () => void;
}

function GiveToAll({ name, config, variant, onClose, onRestored }: GiveProps) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const tell = useTell();
  const who = useVariantName()(variant);
  const reason = useQuery({ queryKey: ['reason', name, variant.grayName], queryFn: () => reasonOf(name, variant), gcTime: 0 });
  const [typed, setTyped] = useState<string>();
  const proposed = (given: string): string => joined([given, t('Tried on {{who}}', { who })]);
  return (
    <FormDialog
      title={t('Give it to everybody?')}
      action={t('Give it to everybody')}
      wide
      onClose={onClose}
      onDo={async () => {
        const why = typed?.trim() ?? proposed(reason.data ?? (await reasonOf(name, variant)));
        const takeBack = await giveToAll(name, config, variant, why);
        const undo = () => takeBack().then(refresh).then(onRestored);
        tell({ text: t('Everybody gets the text of {{who}} now.', { who }), undo });
        await refresh();
      }}
    >
      <p className="second">{t('All clients get the text of {{who}}, and the variant ends.', { who })}</p>
      <Suspense fallback={null}>
        <Difference before={config?.content ?? ''} after={variant.content} type={variant.type ?? 'text'} labels={[t('Everyone else'), who]} />
      </Suspense>
      <Field name={t('Why')}>
        <input name="why" maxLength={512} value={typed ?? proposed(reason.data ?? '')} onChange={event => setTyped(event.target.value)} />
      </Field>
    </FormDialog>
  );
}

function End({ name, variant, onClose }: { name: ConfigName; variant: Variant; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const tell = useTell();
  const who = useVariantName()(variant);
  return (
    <FormDialog
      title={t('End this variant?')}
      action={t('End the variant')}
      danger
      onClose={onClose}
      onDo={async () => {
        const undo = await end(name, variant);
        tell({ text: t('The variant for {{who}} has ended.', { who }), undo });
        await refresh();
      }}
    >
      <p className="second">{t('Its clients get the text for everyone else at once.')}</p>
    </FormDialog>
  );
}

/** Deletes a config with its variants: nobody would find those later. */
export async function removeAll(name: ConfigName): Promise<void> {
  await remove('v3/console/cs/config', { ...name });
  for (const { grayName } of await variantsOf(name)) await remove('v3/console/cs/config/gray', { ...name, grayName });
}
