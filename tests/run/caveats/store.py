"""A client whose store is a log that all nodes share. The first restart loses its newer half.

The flaw begins with that restart, and so after a loss that the caveat excuses.
"""

import json
import sys
import time
from pathlib import Path
from typing import Any

Json = dict[str, Any]

LOG = Path(__file__).with_name("log")
LAG_S = 3.5
NEW_KEY_MIN = 1_000_000_000
NODE, WORKLOAD, FLAW = sys.argv[1:]


def answer(request: Json) -> Json:
    lines = LOG.read_text().split("\n")[:-1]
    restart = lines.index("restart") if "restart" in lines else None
    flaw = "none" if restart is None else FLAW
    if flaw == "tires" and request["f"] == "read" and request["key"] >= NEW_KEY_MIN:
        return {"type": "fail", "error": "unavailable"}
    if request["f"] != "read":
        request["due"] = time.time() + LAG_S * (flaw == "lags")
        if flaw != "drops":
            with LOG.open("a") as log:
                log.write(json.dumps(request) + "\n")
        return {"type": "ok"}
    if restart is not None:
        later = [] if (flaw, NODE) == ("freezes", "n2") else lines[restart + 1 :]
        later = [it for it in later if it != "restart"]
        later = later[::2] if flaw == "drops-some" else later
        kept = restart if (flaw, NODE) == ("diverges", "n2") else restart // 2
        lines = lines[:kept] + later
    updates = [it for it in map(json.loads, lines) if NODE == "n1" or it["due"] <= time.time()]
    values = [it["value"] for it in updates if it.get("key") == request.get("key")]
    if (flaw, NODE, request.get("key")) == ("forgets", "n2", 0):
        values = []
    if flaw == "invents":
        values.append(777_777)
    if WORKLOAD == "register":
        return {"type": "ok", "value": values[-1] if values else None}
    return {"type": "ok", "value": sum(values) if WORKLOAD == "counter" else values}


for line in sys.stdin:
    call = json.loads(line)
    print(json.dumps({"id": call["id"], **answer(call)}), flush=True)
