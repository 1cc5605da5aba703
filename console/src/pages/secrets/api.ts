// Requests for secrets. No response contains a value.

import { useQuery } from '@tanstack/react-query';
import i18next from 'i18next';
import type { ConfigName } from '../../api/configTypes';
import { get, postJson, remove } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import type { Released, ReleaseOptions } from '../../lib/configs/releases';

const SECRETS = 'v3/console/rnacos/secrets';

export type Secret = Schemas['ListedSecret'];

export interface NewValue {
  namespaceId: string;
  name: string;
  value: string;
  /** The config whose listeners must be able to read the secret. */
  convert?: Omit<ConfigName, 'namespaceId'>;
}

const listSecrets = (namespaceId: string) => get(SECRETS, { namespaceId });

export const useSecrets = (namespaceId: string, enabled = true) =>
  useQuery({ queryKey: ['secrets', namespaceId], queryFn: () => listSecrets(namespaceId), enabled });

interface SecretsOfNamespaces {
  rows: { namespaceId: string; secret: Secret }[];
  hasKey: boolean;
  warnings: string[];
}

export async function listSecretsIn(namespaceIds: string[]): Promise<SecretsOfNamespaces> {
  const lists = await Promise.all(
    namespaceIds.map(async namespaceId => ({ namespaceId, ...(await listSecrets(namespaceId)) })),
  );
  return {
    rows: lists.flatMap(({ namespaceId, secrets }) => secrets.map(secret => ({ namespaceId, secret }))),
    hasKey: lists.every(list => list.hasKey),
    warnings: [...new Set(lists.flatMap(list => list.warnings))],
  };
}

export const setSecret = (value: NewValue, options: Partial<ReleaseOptions> = {}): Promise<Released> =>
  postJson(SECRETS, options, value);

/** The server would add a version to an existing secret, so the name is checked first. */
export async function createSecret(value: NewValue, force = false): Promise<Released> {
  const { secrets } = await listSecrets(value.namespaceId);
  if (secrets.some(one => one.name === value.name))
    throw new Error(i18next.t('Secret {{name}} already exists. Choose another name.', { name: value.name }));
  return setSecret(value, { force });
}

export const deleteSecret = (namespaceId: string, name: string): Promise<unknown> =>
  remove(SECRETS, { namespaceId, name });

export const isInUse = (secret: Secret): boolean => secret.configs.length + secret.hiddenConfigs > 0;
