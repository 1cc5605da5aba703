"""Publishes or reads a config with the Python SDK: client.py publish|read"""

import asyncio
import sys
import tempfile
from pathlib import Path

from v2.nacos import ClientConfigBuilder, ConfigParam, NacosConfigService


async def main(action: str) -> None:
    settings = ClientConfigBuilder().server_address("127.0.0.1:8848").cache_dir(tempfile.mkdtemp(dir=Path.home()))
    service = await NacosConfigService.create_config_service(settings.build())
    config = ConfigParam(data_id="app.yaml", group="DEFAULT_GROUP", content="edited: true")
    if action == "publish":
        assert await service.publish_config(config)
    assert await service.get_config(config) == config.content
    await service.shutdown()


asyncio.run(main(sys.argv[1]))
