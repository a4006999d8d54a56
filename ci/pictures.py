#!/usr/bin/env python3
"""Takes the screenshots in docs/pictures: the output and the report page of the README's example.

    ci/pictures.py target/release/faultbench

Needs chromium. If installed, pngquant shrinks the PNG.
"""

import fcntl
import html
import os
import pathlib
import pty
import re
import shutil
import struct
import subprocess
import sys
import tempfile
import termios

ROOT = pathlib.Path(__file__).resolve().parent.parent
PICTURES = ROOT / "docs/pictures"
RUN = [
    "run fixtures/mystore/mystore.toml --with reads=fallback",
    "--nemesis partition:n3 --rate 100 --time-limit 6s --seed 1",
]
PAGE = (1280, 1460)

COLUMNS = 110
ROW, COLUMN, EDGE = 18, 7.83, 14
COLOURS = {"31": "#ff7b72", "32": "#3fb950", "33": "#d29922"}


def styled(line, state):
    """Converts a line with ANSI colours to SVG. `state` carries the style to the next line."""
    out = []
    for part in re.split(r"(\x1b\[[0-9;]*m)", line):
        if part.startswith("\x1b["):
            for code in part[2:-1].split(";"):
                if code in ("", "0"):
                    state.clear()
                elif code == "1":
                    state["font-weight"] = "bold"
                elif code == "2":
                    state["opacity"] = "0.6"
                elif code in COLOURS:
                    state["fill"] = COLOURS[code]
        elif part:
            style = "".join(f' {name}="{value}"' for name, value in state.items())
            out.append(f"<tspan{style}>{html.escape(part)}</tspan>")
    return "".join(out)


def printed(command, directory):
    """Runs a command in a terminal that is COLUMNS wide and returns its output."""
    reader, writer = pty.openpty()
    fcntl.ioctl(writer, termios.TIOCSWINSZ, struct.pack("HHHH", 50, COLUMNS, 0, 0))
    environment = {**os.environ, "TERM": "xterm-256color", "FAULTBENCH_STORE": "store"}
    run = subprocess.Popen(command, cwd=directory, env=environment, stdout=writer)
    os.close(writer)
    output = b""
    while True:
        try:
            output += os.read(reader, 1 << 16)
        except OSError:  # Linux returns EIO once the other end is closed.
            break
    run.wait()
    return output.decode().replace("\r\n", "\n")


def terminal(text):
    """Renders terminal output as SVG."""
    rows = text.splitlines()
    width, height = COLUMNS * COLUMN + 2 * EDGE, len(rows) * ROW + 2 * EDGE
    state = {}
    lines = [
        f'<text x="{EDGE}" y="{EDGE + 13 + n * ROW}" xml:space="preserve">{styled(row, state)}</text>'
        for n, row in enumerate(rows)
    ]
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width:.0f} {height}">\n'
        f'<rect width="100%" height="100%" rx="8" fill="#0f1318"/>\n'
        f'<g font-family="ui-monospace, DejaVu Sans Mono, monospace" font-size="13" fill="#e6eaef">\n'
        + "\n".join(lines)
        + "\n</g>\n</svg>\n"
    )


def screenshot(page, picture):
    with tempfile.TemporaryDirectory() as profile:
        size = f"--window-size={PAGE[0]},{PAGE[1]}"
        command = ["chromium", "--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars"]
        command += [f"--user-data-dir={profile}", "--virtual-time-budget=3000", size]
        shot = [*command, f"--screenshot={picture}", page.as_uri()]
        subprocess.run(shot, check=True, stderr=subprocess.DEVNULL)
    if shutil.which("pngquant"):
        squeeze = ["pngquant", "--force", "--skip-if-larger", "--output", picture, "256", picture]
        subprocess.run(squeeze, check=False)


def main():
    faultbench = pathlib.Path(sys.argv[1]).resolve()
    PICTURES.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory() as directory:
        shutil.copytree(ROOT / "fixtures/mystore", pathlib.Path(directory, "fixtures/mystore"))
        output = printed([str(faultbench), *" ".join(RUN).split(), "--quiet"], directory)
        if "Stale read" not in output:
            sys.exit(f"the run found no stale read, so the pictures were not replaced:\n{output}")
        text = "$ faultbench " + " \\\n    ".join(RUN) + "\n" + output
        (PICTURES / "terminal.svg").write_text(terminal(text))
        page = next(pathlib.Path(directory).resolve().glob("store/*-*/*/report.html"))
        screenshot(page, PICTURES / "page.png")


if __name__ == "__main__":
    main()
