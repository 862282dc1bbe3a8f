"""Runs redis-cli with the given arguments in a terminal, as an operator does. Prints the screen.

In a terminal, redis-cli asks for COMMAND DOCS, and builds its help and its hints from the reply.
"""

import fcntl
import os
import pty
import struct
import sys
import termios

process, terminal = pty.fork()
if process == 0:
    fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack("HHHH", 50, 200, 0, 0))
    environment = {**os.environ, "TERM": "xterm", "REDISCLI_HISTFILE": "/dev/null"}
    os.execvpe("redis-cli", ["redis-cli", *sys.argv[1:]], environment)


def read_until(*texts):
    """Copies the screen to the output until it has shown the texts in this order."""
    screen = b""
    for text in texts:
        while text not in screen:
            shown = os.read(terminal, 4096)
            if not shown:
                sys.exit("redis-cli has ended")
            sys.stdout.buffer.write(shown)
            sys.stdout.buffer.flush()
            screen += shown
        screen = screen.partition(text)[2]


read_until(b"> ")
for line in [b"help sluice.cart", b"sluice.product SNK-AIR-42 show"]:
    os.write(terminal, line + b"\r")
    # redis-cli repeats the prompt for each key. So only a prompt after a line break is a new one.
    read_until(b"\n", b"> ")
os.write(terminal, b"quit\r")
sys.exit(os.waitstatus_to_exitcode(os.waitpid(process, 0)[1]))
