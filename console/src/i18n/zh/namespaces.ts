/** Namespaces, their stages, and covered passwords. */
export const namespaces: Record<string, string> = {};
