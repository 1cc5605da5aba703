"""What the cases with encrypted configs share."""

from commands import must

from .scene import Scene, Skipped, until


def publish_there(scene: Scene, data_id: str) -> tuple[str, str]:
    """Has the plugin of Nacos encrypt a password. Returns the cipher text and its key."""
    scene.there.put(data_id, password(scene))
    until(f"Nacos serves {data_id}", lambda: scene.there.get(data_id), password(scene))
    stored = scene.there.stored(data_id)
    if not stored or not stored[1]:
        raise Skipped("this Nacos has no plugin for `cipher-aes-`")
    return stored


def password(scene: Scene) -> str:
    return f"password=secret-of-{scene.namespace}"


def must_be_nowhere_in_plain(scene: Scene) -> None:
    for file in scene.cluster.folder.rglob("*"):
        try:
            must(password(scene).encode() not in file.read_bytes(), f"{file.name} has the password in plain text")
        except (IsADirectoryError, FileNotFoundError):
            continue
