// The health of a group of instances, as a row of colored marks.

/** One mark for each machine. Large numbers are scaled down. */
export function HealthBar({
  fine,
  bad = 0,
  out = 0,
  label,
}: {
  fine: number;
  bad?: number;
  out?: number;
  label: string;
}) {
  const most = 24;
  const total = Math.max(1, fine + bad + out);
  const share = (count: number): number =>
    total <= most ? count : count && Math.max(1, Math.round((count * most) / total));
  const marks = (count: number, kind: string) =>
    Array.from({ length: share(count) }, (_, at) => <i key={kind + at} className={kind} />);
  return (
    <span className="cells" role="img" aria-label={label}>
      {marks(fine, '')}
      {marks(bad, 'x')}
      {marks(out, 'o')}
    </span>
  );
}
