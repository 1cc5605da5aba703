// A version of an MCP server: where it is reached, its tools with their parameters, and its resources.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { servicePath } from '../../lib/navigation/paths';
import { joinList, punct } from '../../lib/common/punctuation';
import { masked } from '../../lib/secrets/passwordMasking';
import { useRights } from '../../session';
import { Columns } from '../../ui/tableColumns';
import { MaskedText, MaskedValue } from '../../ui/maskedText';
import { type Row, listOf, pretty, rowOf, textOf, without } from './untypedJson';
import { Facts, Folded, Section } from './sharedComponents';
import { protocolName } from './mcpProtocols';
import { parametersOf } from './toolSchema';

export function Server({ server }: { server: Row }) {
  const { t } = useTranslation();
  const resources = rowOf(server.resourceSpec);
  const listed = [...listOf(resources.resources), ...listOf(resources.resourceTemplates)];
  const packages = listOf(server.packages).map(one =>
    [textOf(one.identifier ?? one.name), textOf(one.version)].filter(Boolean).join(' '),
  );
  return (
    <>
      <Facts
        facts={[
          [
            t('Protocol'),
            [...new Set([server.frontProtocol, server.protocol].map(textOf).filter(Boolean))]
              .map(protocolName)
              .join(' → '),
          ],
          [t('Packages'), joinList(packages)],
          [t('Source code'), masked(textOf(rowOf(server.repository).url))],
          [t('Website'), masked(textOf(server.websiteUrl))],
          ['ID', <code key="id">{textOf(server.id)}</code>],
        ]}
      />
      <Endpoints server={server} />
      <Tools spec={rowOf(server.toolSpec)} />
      {listed.length > 0 && (
        <Section title={t('Resources')}>
          <table>
            <Columns names={[t('Name'), t('Description')]} />
            <tbody>
              {listed.map((one, at) => (
                <tr key={at}>
                  <th scope="row">
                    {textOf(one.name)}
                    <span className="under mono">{masked(textOf(one.uri ?? one.uriTemplate))}</span>
                  </th>
                  <td className="second">{textOf(one.description)}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </Section>
      )}
      <Folded title={t('Full specification as JSON')}>
        {() => <MaskedText text={pretty(without(server, 'allVersions'))} type="json" label={t('Specification')} />}
      </Folded>
    </>
  );
}

function addressOf(endpoint: Row): string {
  const [protocol, host] = [textOf(endpoint.protocol), textOf(endpoint.address)];
  return `${protocol && `${protocol}://`}${host.includes(':') ? `[${host}]` : host}:${textOf(endpoint.port)}${textOf(endpoint.path)}`;
}

function Endpoints({ server }: { server: Row }) {
  const { t } = useTranslation();
  const rights = useRights();
  if (textOf(server.protocol).toLowerCase() === 'stdio') {
    return (
      <Section title={t('Endpoints')}>
        <div className="entry-part stack">
          <p className="second">{t('This server has no endpoint. Clients start it locally.')}</p>
          {server.localServerConfig !== undefined && (
            <MaskedText text={pretty(server.localServerConfig)} type="json" label={t('Launch command')} />
          )}
        </div>
      </Section>
    );
  }
  const service = rowOf(rowOf(server.remoteServerConfig).serviceRef);
  const [namespaceId, groupName, name] = [
    textOf(service.namespaceId),
    textOf(service.groupName),
    textOf(service.serviceName),
  ];
  const all = [
    ...listOf(server.frontendEndpoints).map(endpoint => ({ endpoint, side: t('Frontend endpoints') })),
    ...listOf(server.backendEndpoints).map(endpoint => ({ endpoint, side: t('Backend endpoints') })),
  ];
  return (
    <Section
      title={t('Endpoints')}
      beside={
        name &&
        rights.one('r', 'naming', namespaceId, groupName, name) && (
          <Link to={servicePath(namespaceId, groupName, name)}>{t('Registered as service {{name}}', { name })}</Link>
        )
      }
    >
      {all.length === 0 ? (
        <p className="entry-part second">{t('No healthy instance visible to you serves this version.')}</p>
      ) : (
        <table>
          <tbody>
            {all.map(({ endpoint, side }, at) => (
              <tr key={at}>
                <th scope="row" className="mono">
                  <MaskedValue name="url" value={addressOf(endpoint)} />
                  {listOf(endpoint.headers).map((header, place) => (
                    <span key={place} className="under mono">
                      {/* A header of any name may be a credential. */}
                      {textOf(header.name)}:{' '}
                      <MaskedValue name="password" value={textOf(header.value ?? header.default)} />
                    </span>
                  ))}
                </th>
                <td className="second">{side}</td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </Section>
  );
}

/** With more tools than this, the list is cut and gets a search field. */
const TOOLS_SHOWN = 20;

function Tools({ spec }: { spec: Row }) {
  const { t } = useTranslation();
  const [wanted, setWanted] = useState('');
  const [isAll, setIsAll] = useState(false);
  const tools = listOf(spec.tools);
  const found = tools.filter(tool =>
    `${textOf(tool.name)} ${textOf(tool.description)}`.toLowerCase().includes(wanted.trim().toLowerCase()),
  );
  const search = tools.length > TOOLS_SHOWN && (
    <input
      type="search"
      aria-label={t('Search tools')}
      placeholder={t('Search tools')}
      value={wanted}
      onChange={event => setWanted(event.target.value)}
    />
  );
  return (
    <Section title={t('Tools')} beside={search}>
      {found.length === 0 && (
        <p className="entry-part second">
          {tools.length === 0 ? t('This version has no tools.') : t('No matching entries')}
        </p>
      )}
      {found.slice(0, isAll ? undefined : TOOLS_SHOWN).map((tool, at) => (
        <Tool key={at} tool={tool} isOff={rowOf(rowOf(spec.toolsMeta)[textOf(tool.name)]).enabled === false} />
      ))}
      {!isAll && found.length > TOOLS_SHOWN && (
        <p className="entry-part">
          <button type="button" className="button" onClick={() => setIsAll(true)}>
            {t('Show all {{total}} tools', { total: found.length })}
          </button>
        </p>
      )}
    </Section>
  );
}

function Tool({ tool, isOff }: { tool: Row; isOff: boolean }) {
  const { t } = useTranslation();
  const parameters = parametersOf(rowOf(tool.inputSchema));
  return (
    <article className="entry-item">
      <div className="entry-part">
        <h3>
          <code>{textOf(tool.name)}</code> {isOff && <span className="tag">{t('disabled')}</span>}
        </h3>
        <p className="second lines">{textOf(tool.description)}</p>
        {parameters.length === 0 && <p className="help">{t('No parameters.')}</p>}
      </div>
      {parameters.length > 0 && (
        <table className="entry-table">
          <Columns names={[t('Parameter'), t('Description')]} />
          <tbody>
            {parameters.map((one, at) => (
              <tr key={at}>
                <th scope="row">
                  <code>{one.name}</code>
                  <span className="under">
                    {[one.type, one.isRequired && t('required')].filter(Boolean).join(punct(', '))}
                  </span>
                </th>
                <td className="second">
                  {one.description}
                  {one.choices.length > 0 && (
                    <span className="under">{t('One of: {{values}}', { values: joinList(one.choices) })}</span>
                  )}
                  {one.defaultValue && (
                    <span className="under">
                      {t('Default value')}
                      {punct(': ')}
                      <MaskedValue name={one.name} value={one.defaultValue} />
                    </span>
                  )}
                </td>
              </tr>
            ))}
          </tbody>
        </table>
      )}
    </article>
  );
}
