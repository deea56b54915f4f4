"""A Salt state that runs ``quorate up``.

.. code-block:: yaml

    /srv/site/site.toml:
      quorate.up:
        - options: [--sudo]
"""

import json
import subprocess
from typing import Any, Dict, Optional, Sequence

# Salt's loader defines this.
__opts__: Dict[str, Any]


def up(name: str, options: Sequence[str] = (), program: str = "quorate") -> Dict[str, Any]:
    """Make the hosts match the site file ``name``. With ``test=True``, only report the changes.

    options
        More arguments for ``quorate up``, such as ``--sudo`` or ``--yes``.

    program
        The path of ``quorate``.
    """

    def outcome(result: Optional[bool], comment: str, changes: Dict[str, str]) -> Dict[str, Any]:
        return {"name": name, "result": result, "comment": comment, "changes": changes}

    is_test = bool(__opts__["test"])
    command = [program, "--json", "up", *map(str, options), *(["--plan"] if is_test else []), "--", name]
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    except OSError as error:
        return outcome(False, f"cannot run {program}: {error}", {})
    if done.returncode != 0:
        # A run that fails may have changed something first.
        steps = [json.loads(line) for line in done.stderr.splitlines() if line.startswith("{")]
        made = {f"{step['host']}: {step['step']}": "changed" for step in steps if step.get("state") == "changed"}
        return outcome(False, done.stdout.strip() or done.stderr.strip(), made)
    changes = {
        f"{change['host']}: {change['step']}": f"{change['summary']}\n{change['diff']}".strip()
        for change in json.loads(done.stdout)["changes"]
    }
    if not changes:
        return outcome(True, "The hosts match the site file.", {})
    if is_test:
        return outcome(None, "The hosts would be changed.", changes)
    return outcome(True, "The hosts were changed.", changes)
