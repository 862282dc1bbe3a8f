"""The parts of `run_restores.py`.

- `shop`: the shop's code, as the guides have it, with its provider and its warehouse
- `history`: what buyers and staff do
"""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[4] / "client/python"))
