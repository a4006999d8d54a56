"""An mdBook preprocessor that redirects links which leave docs/, since the site lacks their targets.

They lead to $SOURCE_URL, the address of the repository's files. By default, that is this checkout.
"""

import json
import os
import re
import sys
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
SOURCE_URL = os.environ.get("SOURCE_URL") or ROOT.as_uri()


def redirected(text: str, page: str) -> str:
    def redirect(link: re.Match[str]) -> str:
        target = Path(os.path.normpath(Path("docs", page).parent / link[1]))
        return link[0] if target.is_relative_to("docs") else f"]({SOURCE_URL}/{target})"

    return re.sub(r"\]\((\.\./[^)\s]+)\)", redirect, text)


def rewrite_chapter(item: dict[str, Any]) -> dict[str, Any]:
    if item.get("source_path"):
        item["content"] = redirected(item["content"], item["source_path"])
    return item


# mdBook first runs `supports RENDERER`, and exit code 0 means yes.
if sys.argv[1:2] != ["supports"]:
    _, book = json.load(sys.stdin, object_hook=rewrite_chapter)
    json.dump(book, sys.stdout)
