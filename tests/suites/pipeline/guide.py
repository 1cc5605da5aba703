"""A reader of the guide, who saves its files and runs its shell steps, and the CI systems that run its pipelines."""

import os
import re
import shutil
import tempfile
from pathlib import Path
from string import Template

import yaml

import testkit
from testkit import Output, blocks, check, execute

PAGE = testkit.page("guides/configs-in-git")
END_MARK = "end of the step"


def section(heading: str) -> str:
    """The text below a heading, including its subsections."""
    return PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0]


def machine_environment(server: Path, folder: Path) -> dict[str, str]:
    """The environment of a machine that has only the command line and Git."""
    programs = folder / "bin"
    programs.mkdir()
    (programs / "rnacos").symlink_to(server)
    (folder / ".gitconfig").write_text("[user]\nname = test\nemail = test@example.com\n")
    return {"PATH": f"{programs}:{os.environ['PATH']}", "HOME": str(folder)}


class Reader(testkit.Process):
    """One shell, which ends at the first command that fails."""

    def __init__(self, environment: dict[str, str], folder: Path) -> None:
        super().__init__(["bash", "-e", "-o", "pipefail"], folder / "shell.log", environment, folder, is_piped=True)
        self.repository = folder / "shop-configs"
        self.unrun_blocks = blocks(PAGE, "sh")

    def follow(self, heading: str) -> str:
        """Runs the steps of a section, and saves its files. Returns the output of the steps."""
        text = section(heading)
        output = "".join(self.run_next_block() for _ in blocks(text, "sh"))
        for name, content in re.findall(r"Save as `(\S+)`:\n\n```\w+\n(.*?)```", text, re.DOTALL):
            file = self.repository / name
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(content)
        return output

    def run_next_block(self) -> str:
        return self.run(self.unrun_blocks.pop(0))

    def run(self, script: str) -> str:
        """Runs commands, and returns their standard output and error."""
        assert self.child.stdin and self.child.stdout
        print(f"{{\n{script}\n}} </dev/null 2>&1\necho {END_MARK}", file=self.child.stdin, flush=True)
        output = ""
        for line in self.child.stdout:
            if line == f"{END_MARK}\n":
                with self.log.open("a") as log:
                    log.write(f"{script}\n{output}\n")
                return output
            output += line
        raise testkit.CheckFailed(f"a step failed:\n{script}\n{output}")

    def variable(self, name: str) -> str:
        return self.run(f'echo "${name}"').strip()

    def commit_pool(self, environment: str, pool: int) -> None:
        file = self.repository / environment / "DEFAULT_GROUP/shop.yaml"
        file.write_text(re.sub(r"pool: \d+", f"pool: {pool}", file.read_text()))
        self.run(f"git commit -am 'Set the pool of {environment} to {pool}'")


class Runner:
    """Runs a job of either CI system in a fresh clone, with the variables and commands that its file gives."""

    def __init__(self, reader: Reader, environment: dict[str, str], folder: Path) -> None:
        self.repository = reader.repository
        self.environment = environment
        self.folder = folder
        self.settings = {name: reader.variable(name) for name in ("RNACOS_URL", "DIFF_TOKEN", "DEPLOY_PASSWORD")}

    def github(self, job_name: str, code: int | None = 0) -> Output:
        workflow = yaml.safe_load((self.repository / ".github/workflows/configs.yml").read_text())
        job = workflow["jobs"][job_name]

        def expand(value: str) -> str:
            return re.sub(r"\$\{\{ (?:vars|secrets)\.(\w+) }}", lambda found: self.settings[found[1]], value)

        variables = {name: expand(value) for name, value in (workflow["env"] | job["env"]).items()}
        return self.run([step["run"] for step in job["steps"] if "run" in step], variables, code)

    def gitlab(self, job_name: str, code: int | None = 0) -> Output:
        job = yaml.safe_load((self.repository / ".gitlab-ci.yml").read_text())[job_name]
        variables = {name: Template(value).substitute(self.settings) for name, value in job["variables"].items()}
        # GitLab gives every job the variables of the project.
        return self.run(job["script"], self.settings | variables, code)

    def run(self, commands: list[str], variables: dict[str, str], code: int | None) -> Output:
        check(commands, "the job has no commands")
        checkout = tempfile.mkdtemp(dir=self.folder)
        execute("git", "clone", "--quiet", self.repository, checkout)
        script = "\n".join(commands)
        output = execute("bash", "-ec", script, cwd=checkout, env=self.environment | variables, code=code)
        shutil.rmtree(checkout)
        return output
