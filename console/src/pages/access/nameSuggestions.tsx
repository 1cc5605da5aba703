// Fields that offer the names of users and roles while the user types.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { getAll } from '../../api/requests';
import { Field } from '../../ui/formField';

type NameKind = 'user' | 'role';

async function fetchNames(kind: NameKind): Promise<string[]> {
  if (kind === 'user') return (await getAll('v3/auth/user/list')).pageItems.map(user => user.username);
  return (await getAll('v3/auth/role/list')).pageItems.map(member => member.role);
}

/** Names that the server knows already, offered while the user types. */
export function NameSuggestions({ id, kind }: { id: string; kind: NameKind }) {
  const query = useQuery({ queryKey: ['known names', kind], queryFn: () => fetchNames(kind), staleTime: 30_000 });
  const known = [...new Set(query.data)].filter(Boolean).sort();
  return (
    <datalist id={id}>
      {known.map(one => (
        <option key={one} value={one} />
      ))}
    </datalist>
  );
}

export function RoleField({
  role,
  autoFocus,
  help,
  onType,
}: {
  role?: string;
  autoFocus?: boolean;
  help?: string;
  onType?: (role: string) => void;
}) {
  const { t } = useTranslation();
  return (
    <Field name={t('Role')} help={help ?? t('Type a new name to create a role.')}>
      <input
        name="role"
        required
        defaultValue={role}
        autoFocus={autoFocus}
        onChange={event => onType?.(event.target.value.trim())}
        list="known-roles"
        autoComplete="off"
      />
      <NameSuggestions id="known-roles" kind="role" />
    </Field>
  );
}
