"""A client whose store is a log that all nodes share. A restart loses the newer half of it.

The flaw begins with that restart, and so after a loss that the caveat excuses.
"""

import json
import sys
from pathlib import Path
from typing import Any

Json = dict[str, Any]

LOG = Path(__file__).with_name("log")
NODE, WORKLOAD, FLAW = sys.argv[1:]


def answer(request: Json) -> Json:
    lines = LOG.read_text().split("\n")[:-1]
    restart = lines.index("restart") if "restart" in lines else None
    flaw = "none" if restart is None else FLAW
    if request["f"] != "read":
        if flaw != "drops":
            with LOG.open("a") as log:
                log.write(json.dumps(request) + "\n")
        return {"type": "ok"}
    if restart is not None:
        later = [] if (flaw, NODE) == ("freezes", "n2") else lines[restart + 1 :]
        kept = restart if (flaw, NODE) == ("diverges", "n2") else restart // 2
        lines = lines[:kept] + later
    values = [it["value"] for it in map(json.loads, lines) if it.get("key") == request.get("key")]
    if flaw == "invents":
        values.append(777_777)
    if WORKLOAD == "register":
        return {"type": "ok", "value": values[-1] if values else None}
    return {"type": "ok", "value": sum(values) if WORKLOAD == "counter" else values}


for line in sys.stdin:
    call = json.loads(line)
    print(json.dumps({"id": call["id"], **answer(call)}), flush=True)
