#!/usr/bin/env python3
"""Draws docs/images/cluster-forms.svg: what `nico status` prints while a cluster forms.

Run `nico sandbox up` first, and set KUBECONFIG as it says. Then, in its folder with cluster.yaml:

    cluster-picture.py path/to/nico > docs/images/cluster-forms.svg
"""

import html
import os
import pty
import re
import subprocess
import sys
import time

COLUMNS, ROWS = 80, 26
CHARACTER, LINE, MARGIN = 8.4, 18, 16
# What the colours of a terminal are on a dark background.
COLOURS = {"31": "#f47067", "32": "#6bc46d", "33": "#daaa3f", "34": "#6cb6ff", "36": "#56d4dd", "2": "#909dab"}


def run_on_terminal(command):
    """Output and exit code of a command that thinks it writes to a terminal."""
    command = f"stty cols {COLUMNS} rows {ROWS}; exec {command}"
    chunks = []

    def read(descriptor):
        chunks.append(os.read(descriptor, 65536))
        return b""

    status = pty.spawn(["sh", "-c", command], read)
    return b"".join(chunks).decode().replace("\r\n", "\n"), os.waitstatus_to_exitcode(status)


def capture(nico):
    """What `nico status` prints about every second, with the time, until the cluster is Ready."""
    subprocess.run(["kubectl", "apply", "-f", "cluster.yaml"], check=True, stdout=sys.stderr)
    started, frames, code = time.monotonic(), [], None
    while code != 0:
        text, code = run_on_terminal(f"{nico} status home")
        frames.append((time.monotonic() - started, text))
        time.sleep(1)
    return frames


def with_other_states(frames):
    """The frames in which a machine or configuration has another state than before, and the last one."""
    kept, before = [], None
    for at, text in frames:
        plain = re.sub(r"\x1b\[[0-9;]*m", "", text)
        states = re.findall(r"[├└]─ *(\S+) +(\S+)", plain)
        if states != before or text == frames[-1][1]:
            kept.append((at, text))
        before = states
    return kept


def line_of(text, row):
    """A line with its colours as SVG."""
    style, spans = [], []
    for part in re.split(r"(\x1b\[[0-9;]*m)", text):
        if part.startswith("\x1b"):
            codes = [code for code in part[2:-1].split(";") if code not in ("", "0")]
            style = style + codes if codes else []
        elif part:
            colour = next((COLOURS[code] for code in reversed(style) if code in COLOURS), None)
            attributes = (f' fill="{colour}"' if colour else "") + (' font-weight="bold"' if "1" in style else "")
            spans.append(f"<tspan{attributes}>{html.escape(part)}</tspan>")
    return f'<text xml:space="preserve" x="{MARGIN}" y="{MARGIN + LINE * (row + 1)}">{"".join(spans)}</text>'


def draw(frames):
    """One picture that shows the frames after each other, and the last one for longest."""
    prompt = "\x1b[1m$ nico status home\x1b[0m   \x1b[2m{:.0f} s after kubectl apply\x1b[0m"
    screens = [[prompt.format(at), *text.rstrip().split("\n")][:ROWS] for at, text in frames]
    width = round(COLUMNS * CHARACTER + 2 * MARGIN)
    height = (max(map(len, screens)) + 1) * LINE + 2 * MARGIN
    shown = [1.5] * (len(screens) - 1) + [6]
    total, begins = sum(shown), 0
    print(f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" width="{width}" height="{height}">')
    print("<title>nico status while a cluster forms</title><style>")
    print("text{font:14px ui-monospace,Menlo,Consolas,'DejaVu Sans Mono',monospace;fill:#adbac7}")
    print(f"g{{opacity:0;animation:{total:.1f}s step-end infinite}}g:last-of-type{{opacity:1}}")
    for number, seconds in enumerate(shown):
        start, end = 100 * begins / total, 100 * (begins + seconds) / total
        before = "0%{opacity:0}" if number else ""
        print(f"@keyframes f{number}{{{before}{start:.2f}%{{opacity:1}}{end:.2f}%{{opacity:{int(end >= 99.99)}}}}}")
        begins += seconds
    print(f'</style><rect width="100%" height="100%" rx="8" fill="#22272e"/>')
    for number, screen in enumerate(screens):
        lines = "".join(line_of(text, row) for row, text in enumerate(screen))
        print(f'<g style="animation-name:f{number}">{lines}</g>')
    print("</svg>")


draw(with_other_states(capture(sys.argv[1])))
