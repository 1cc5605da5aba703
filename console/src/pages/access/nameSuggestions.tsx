// Fields that offer the names of users and roles while the user types.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import { getAll } from '../../api/requests';
import { Field } from '../../ui/formField';

/** Names that the server knows already, offered while the user types. */
function useKnown(path: string, field: string): string[] {
  const query = useQuery({
    queryKey: [path, 'known'],
    queryFn: () => getAll<Record<string, string>>(path),
    staleTime: 30_000,
  });
  return [...new Set((query.data?.pageItems ?? []).map(one => one[field] ?? ''))].filter(Boolean).sort();
}

export function NameSuggestions({ id, path, field }: { id: string; path: string; field: string }) {
  const known = useKnown(path, field);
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
      <NameSuggestions id="known-roles" path="v3/auth/role/list" field="role" />
    </Field>
  );
}
