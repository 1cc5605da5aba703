// The syntax check settings of a namespace.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import type { Namespace } from '../../api/configTypes';
import { get, put } from '../../api/requests';
import { formText } from '../../lib/common/formValues';
import type { NamespaceSettings, SyntaxMode as Mode } from '../../lib/namespaces/settings';
import { useRefresh } from '../../session';
import { Loaded } from '../../ui/queryStates';
import { FormDialog, STAY } from '../../ui/dialogs';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Field } from '../../ui/formField';

type Rules = NamespaceSettings['syntax'];

const PATH = 'v3/console/rnacos/syntax';

/** `*.xml=off` on each line, as the command line has it. */
const formatPatterns = (patterns: Rules['patterns']): string =>
  patterns.map(({ dataId, mode }) => `${dataId}=${mode}`).join('\n');

const read = (lines: string): Rules['patterns'] =>
  lines
    .split('\n')
    .map(line => line.trim())
    .filter(line => line !== '')
    .map(line => {
      const at = line.lastIndexOf('=');
      return { dataId: line.slice(0, Math.max(at, 0)), mode: line.slice(at + 1) as Mode };
    });

/** A short summary for the namespace list. */
export function useSyntaxInShort(): (rules: Rules) => string {
  const { t } = useTranslation();
  return ({ mode, patterns }) => {
    const name = { off: t('Off'), warn: t('Warn'), refuse: t('Reject errors') }[mode];
    return patterns.length > 0 ? t('{{mode}}, with exceptions', { mode: name }) : name;
  };
}

/** Labels for the modes. */
export function useModes(): Record<Mode, string> {
  const { t } = useTranslation();
  return { off: t('Publish without checking'), warn: t('Publish with a warning'), refuse: t('Reject') };
}

export function SyntaxDialog({ namespace, onClose }: { namespace: Namespace; onClose: () => void }) {
  const { t } = useTranslation();
  const refresh = useRefresh();
  const namespaceName = useNamespaceName();
  const namespaceId = namespace.namespace;
  const query = useQuery({
    queryKey: ['syntax', namespaceId],
    queryFn: () => get(PATH, { namespaceId }),
    gcTime: 0,
  });
  const modes = Object.entries(useModes());
  return (
    <FormDialog
      title={t('Syntax check for {{name}}', { name: namespaceName(namespaceId) })}
      action={t('Save')}
      onClose={onClose}
      onDo={async form => {
        if (!query.data) return STAY;
        await put(PATH, {
          namespaceId,
          mode: formText(form, 'mode'),
          patterns: JSON.stringify(read(formText(form, 'patterns'))),
        });
        return refresh();
      }}
    >
      <Loaded query={query}>
        {rules => (
          <>
            <Field name={t('Configs with syntax errors')} help={t('Applies to JSON, YAML, TOML, XML and properties.')}>
              <select name="mode" defaultValue={rules.mode}>
                {modes.map(([mode, name]) => (
                  <option key={mode} value={mode}>
                    {name}
                  </option>
                ))}
              </select>
            </Field>
            <Field
              name={t('Exceptions')}
              help={t('One Data ID per line, with off, warn or refuse. Example: *.xml=off')}
            >
              <textarea name="patterns" className="mono" rows={4} defaultValue={formatPatterns(rules.patterns)} />
            </Field>
          </>
        )}
      </Loaded>
    </FormDialog>
  );
}
