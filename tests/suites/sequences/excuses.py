"""The deliberate differences from Nacos. A test compares this list with docs/reference/differences-from-nacos.md."""

from enum import StrEnum


class Excuse(StrEnum):
    THRESHOLD_ZERO = "threshold-zero"
    LISTED_ONCE = "listed-once"
    HISTORY_LIMIT = "history-limit"
    ANY_CLUSTER = "any-cluster"
    ANY_KIND = "any-kind"
    PARTIAL_UPDATE = "partial-update"
    ONE_OF_BATCH = "one-of-batch"
    REPLACED_ADDRESS = "replaced-address"
    THRESHOLD_PUSHED = "threshold-pushed"
    LATE_BEAT = "late-beat"
    BACK_ONLINE = "back-online"
    DELETED_SETTINGS = "deleted-settings"
    EMPTY_SERVICE = "empty-service"
    KIND_FILTER = "kind-filter"
    PHANTOM_SERVICE = "phantom-service"
    HEALTHY_ONLY = "healthy-only"
    WATCH_EMPTY_SERVICE = "watch-empty-service"
    WATCH_GRAY_ONLY = "watch-gray-only"
    REPEATED_PUBLISH = "repeated-publish"
    KEPT_DESCRIPTION = "kept-description"
    OWN_TYPE = "own-type"
    DELETES_GRAY = "deletes-gray"
    EXACT_TAG = "exact-tag"
    GRAY_CAS = "gray-cas"
    CACHED_KEY = "cached-key"
    NACOS_FAILS = "nacos-fails"
    LENIENT = "lenient"


# After these differences, both servers still have the same data, so the sequence continues.
SAME_DATA = {
    Excuse.LISTED_ONCE,
    Excuse.THRESHOLD_ZERO,
    Excuse.THRESHOLD_PUSHED,
    Excuse.WATCH_EMPTY_SERVICE,
    Excuse.WATCH_GRAY_ONLY,
    Excuse.KEPT_DESCRIPTION,
    Excuse.OWN_TYPE,
    Excuse.LENIENT,
    Excuse.CACHED_KEY,
}
