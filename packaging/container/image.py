"""Writes a multi-architecture image as a directory in the OCI layout, which Docker can also load.

    image.py VERSION FOLDER layer-PROCESSOR.tar...

The runtime configuration is read from the Dockerfile, so the image matches one built from that file.
"""

import gzip
import hashlib
import json
import os
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

Json = dict[str, Any]
OCI = "application/vnd.oci.image"


def main(version: str, folder: Path, layers: list[Path]) -> None:
    (folder / "blobs/sha256").mkdir(parents=True)
    images = [image(folder, layer, version) for layer in layers]
    both = store(folder, f"{OCI}.index.v1+json", index(images))
    # containerd and Docker read the first name, Podman and skopeo the second.
    both["annotations"] = {
        "io.containerd.image.name": f"docker.io/library/rnacos:{version}",
        "org.opencontainers.image.ref.name": f"rnacos:{version}",
    }
    (folder / "index.json").write_bytes(index([both]))
    (folder / "oci-layout").write_bytes(encoded({"imageLayoutVersion": "1.0.0"}))
    (folder / "manifest.json").write_bytes(encoded([classic_entry(folder, one, version) for one in images]))


def classic_entry(folder: Path, descriptor: Json, version: str) -> Json:
    """Describes an image for Docker's classic image store, in which a tag has only one architecture."""
    manifest = json.loads((folder / blob_path(descriptor)).read_bytes())
    architecture = descriptor["platform"]["architecture"]
    tag = version if architecture == "amd64" else f"{version}-{architecture}"
    return {
        "Config": blob_path(manifest["config"]),
        "Layers": [blob_path(layer) for layer in manifest["layers"]],
        "RepoTags": [f"rnacos:{tag}"],
    }


def blob_path(descriptor: Json) -> str:
    digest_path: str = descriptor["digest"].replace(":", "/")
    return f"blobs/{digest_path}"


def image(folder: Path, layer: Path, version: str) -> Json:
    """Stores the image for one architecture, and returns its descriptor."""
    files = layer.read_bytes()
    platform = {"os": "linux", "architecture": layer.stem.removeprefix("layer-")}
    created = datetime.fromtimestamp(int(os.environ["SOURCE_DATE_EPOCH"]), UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    labels = {"org.opencontainers.image.title": "rnacos", "org.opencontainers.image.version": version}
    if repository := os.environ.get("GITHUB_REPOSITORY"):
        labels["org.opencontainers.image.source"] = f"https://github.com/{repository}"
    config = platform | {
        "created": created,
        "config": runtime_config(version) | {"Labels": labels},
        "rootfs": {"type": "layers", "diff_ids": [digest(files)]},
        "history": [{"created": created, "created_by": "packaging/release"}],
    }
    manifest = {
        "schemaVersion": 2,
        "mediaType": f"{OCI}.manifest.v1+json",
        "config": store(folder, f"{OCI}.config.v1+json", encoded(config)),
        "layers": [store(folder, f"{OCI}.layer.v1.tar+gzip", gzip.compress(files, mtime=0))],
    }
    return store(folder, f"{OCI}.manifest.v1+json", encoded(manifest)) | {"platform": platform}


def runtime_config(version: str) -> Json:
    """Converts the instructions of the Dockerfile to an image configuration."""
    config: Json = {}
    stage = "nacos" if version.endswith("-nacos") else "rnacos"
    dockerfile = (Path(__file__).resolve().parents[2] / "Dockerfile").read_text()
    instructions = dockerfile.split(f"FROM scratch AS {stage}\n")[1].partition("\nFROM ")[0]
    for line in instructions.splitlines():
        instruction, _, rest = line.partition(" ")
        match instruction:
            case "" | "#" | "COPY":
                pass
            case "USER":
                config["User"] = rest
            case "WORKDIR":
                config["WorkingDir"] = rest
            case "ENV":
                config.setdefault("Env", []).extend(rest.split())
            case "VOLUME":
                config["Volumes"] = {rest: {}}
            case "EXPOSE":
                config["ExposedPorts"] = {port if "/" in port else f"{port}/tcp": {} for port in rest.split()}
            case "ENTRYPOINT":
                config["Entrypoint"] = json.loads(rest)
            case "HEALTHCHECK":
                flags, command = rest.split("CMD ")
                config["Healthcheck"] = {"Test": ["CMD", *json.loads(command)]}
                for flag in flags.split():
                    name, seconds = flag.removesuffix("s").split("=")
                    config["Healthcheck"][name.title().replace("-", "")] = int(seconds) * 10**9
            case _:
                sys.exit(f"unsupported instruction in the Dockerfile: {line}")
    return config


def index(manifests: list[Json]) -> bytes:
    return encoded({"schemaVersion": 2, "mediaType": f"{OCI}.index.v1+json", "manifests": manifests})


def store(folder: Path, media_type: str, content: bytes) -> Json:
    """Writes a blob, and returns its descriptor."""
    name = digest(content)
    (folder / "blobs" / name.replace(":", "/")).write_bytes(content)
    return {"mediaType": media_type, "digest": name, "size": len(content)}


def digest(content: bytes) -> str:
    return f"sha256:{hashlib.sha256(content).hexdigest()}"


def encoded(value: object) -> bytes:
    return json.dumps(value, sort_keys=True).encode()


if __name__ == "__main__":
    main(sys.argv[1], Path(sys.argv[2]), [Path(layer) for layer in sys.argv[3:]])
