"""The parts of `run_payments.py`.

- `buyers`: the generated history; `tutorial`: the shop and its provider
- `oracle`: judges each answer; `facts`: what it knows; `audit`: compares the books at the end
- `entrants`, `raffle` and `cart_list`: the history, the shop and the oracle of carts that wait
- `sources`: a twin that is lost, and the records from which it catches up
"""

import sys
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[4]
sys.path.append(str(REPOSITORY / "client/python"))
