// A version of an agent: where it is reached, its skills, and its card.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { get } from '../../api/requests';
import type { AiName } from '../../lib/ai/entries';
import { joinList } from '../../lib/common/punctuation';
import { masked } from '../../lib/secrets/passwordMasking';
import { MaskedText, MaskedValue } from '../../ui/maskedText';
import { Loaded } from '../../ui/queryStates';
import { type Row, listOf, pretty, rowOf, textOf, textsOf, without } from './untypedJson';
import { paramsOf, routeOf } from './entryLoading';
import { Facts, Section } from './sharedComponents';

export function Agent({ name, card }: { name: AiName; card: Row }) {
  const { t } = useTranslation();
  const able = Object.entries(rowOf(card.capabilities)).filter(([, value]) => value === true);
  const skills = listOf(card.skills);
  return (
    <>
      <Facts
        facts={[
          [t('Protocol'), `A2A ${textOf(card.protocolVersion)}`],
          [t('Provider'), textOf(rowOf(card.provider).organization)],
          [t('Capabilities'), joinList(able.map(([one]) => one))],
          [t('Input'), joinList(textsOf(card.defaultInputModes))],
          [t('Output'), joinList(textsOf(card.defaultOutputModes))],
          [t('Website'), masked(textOf(card.documentationUrl))],
        ]}
      />
      <Endpoints name={name} version={textOf(card.version)} />
      <Section title={t('Skills')}>
        {skills.length === 0 && <p className="entry-part second">{t('The Agent Card lists no skills.')}</p>}
        {skills.map((skill, at) => (
          <article key={at} className="entry-item entry-part">
            <h3>
              {textOf(skill.name ?? skill.id)}{' '}
              {textsOf(skill.tags).map((tag, place) => (
                <span key={place} className="tag">
                  {tag}
                </span>
              ))}
            </h3>
            <p className="second lines">{textOf(skill.description)}</p>
            {textsOf(skill.examples).map((example, place) => (
              <p key={place} className="help">
                {t('For example: {{example}}', { example })}
              </p>
            ))}
          </article>
        ))}
      </Section>
      <Section title={t('Agent Card')}>
        <div className="entry-part">
          <MaskedText text={pretty(without(card, 'latestVersion'))} type="json" label={t('Agent Card')} />
        </div>
      </Section>
    </>
  );
}

/** The addresses that callers get: those of registered instances take the place of those in the card. */
function Endpoints({ name, version }: { name: AiName; version: string }) {
  const { t } = useTranslation();
  const query = useQuery({
    queryKey: ['ai', 'served', name.namespaceId, name.name, version],
    queryFn: () => get(routeOf('agent'), { ...paramsOf(name), version }),
  });
  return (
    <Section title={t('Endpoints')}>
      <Loaded query={query}>
        {card => (
          <table>
            <tbody>
              {listOf(card.supportedInterfaces).map((one, at) => (
                <tr key={at}>
                  <th scope="row" className="mono">
                    <MaskedValue name="url" value={textOf(one.url)} />
                  </th>
                  <td className="second">{textOf(one.protocolBinding)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        )}
      </Loaded>
    </Section>
  );
}
