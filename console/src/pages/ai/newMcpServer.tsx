// Publishes the first version of a remote MCP server from its URL. Tools and packages come from applications or files.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useNavigate } from 'react-router';
import { post } from '../../api/requests';
import { type AiName, aiPath } from '../../lib/ai/entries';
import { formText } from '../../lib/common/formValues';
import { useRights } from '../../session';
import { FormDialog, STAY } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { Change, useNamed } from './changeFlow';
import { entryOf, routeOf } from './entryLoading';
import { isVersion } from './versionNumbers';
import { NamespaceField } from './sharedComponents';
import { PROTOCOLS } from './mcpProtocols';

interface Server {
  name: AiName;
  version: string;
  description: string;
  protocol: string;
  url: URL;
}

export function NewServer({ namespaceId, onClose }: { namespaceId: string; onClose: () => void }) {
  const { t } = useTranslation();
  const rights = useRights();
  const [server, setServer] = useState<Server | null>(null);
  if (server) return <Review server={server} onClose={onClose} />;
  const check = async (form: FormData): Promise<string> => {
    const name: AiName = {
      kind: 'mcpServer',
      namespaceId: formText(form, 'namespaceId'),
      name: formText(form, 'name'),
    };
    const [url, version] = [new URL(formText(form, 'url')), formText(form, 'version')];
    if (!/^https?:$/.test(url.protocol) || url.username || url.password)
      throw new Error(t('Enter an http or https URL without a username or password.'));
    if (!isVersion(version)) throw new Error(t('Enter a version such as 1.2.0.'));
    if (!rights.ai('w', name.namespaceId, name.name))
      throw new Error(t('You do not have permission for the name {{name}}.', { name: name.name }));
    if (await entryOf(name)) throw new Error(t('The MCP server {{name}} already exists.', { name: name.name }));
    setServer({ name, version, url, description: formText(form, 'description'), protocol: formText(form, 'protocol') });
    return STAY;
  };
  return (
    <FormDialog title={t('New MCP server')} action={t('Continue')} onClose={onClose} onDo={check}>
      <Field name={t('Name')}>
        <input name="name" required autoFocus pattern=".*\S.*" />
      </Field>
      <NamespaceField first={namespaceId} />
      <Field name="URL">
        <input name="url" type="url" className="mono" required placeholder="https://mcp.example.com/mcp" />
      </Field>
      <Field name={t('Protocol')}>
        <select name="protocol">
          {Object.entries(PROTOCOLS).map(([value, name]) => (
            <option key={value} value={value}>
              {name}
            </option>
          ))}
        </select>
      </Field>
      <Field name={t('Version')}>
        <input name="version" className="mono" required maxLength={64} defaultValue="1.0.0" />
      </Field>
      <Field name={t('Description')}>
        <input name="description" />
      </Field>
      <p className="second">{t('To publish tools or packages too, use “rnacos mcp put”.')}</p>
    </FormDialog>
  );
}

function specificationsOf({ name, version, description, protocol, url }: Server) {
  const transportProtocol = url.protocol.slice(0, -1);
  const port = Number(url.port) || (transportProtocol === 'https' ? 443 : 80);
  const remoteServerConfig = { exportPath: url.pathname + url.search };
  return {
    serverSpecification: JSON.stringify({
      name: name.name,
      description,
      protocol,
      frontProtocol: protocol,
      versionDetail: { version, is_latest: true },
      remoteServerConfig,
    }),
    endpointSpecification: JSON.stringify({
      type: 'DIRECT',
      data: { address: url.hostname.replace(/^\[|]$/g, ''), port, transportProtocol },
    }),
  };
}

function Review({ server, onClose }: { server: Server; onClose: () => void }) {
  const { t } = useTranslation();
  const go = useNavigate();
  const { name, version, protocol, url } = server;
  const facts = { ...useNamed(name), version };
  return (
    <Change
      name={name}
      title={t('Publish {{name}} in {{place}}?', facts)}
      action={t('Publish {{version}}', facts)}
      done={t('Version {{version}} is online.', facts)}
      back={false}
      send={params => post(routeOf('mcpServer', '/version'), { ...params, ...specificationsOf(server) })}
      onDone={({ isProposed }) => {
        if (!isProposed) void go(aiPath('mcpServer', name.namespaceId, name.name));
      }}
      onClose={onClose}
    >
      <p>
        {PROTOCOLS[protocol]} <code>{url.href}</code>
      </p>
    </Change>
  );
}
