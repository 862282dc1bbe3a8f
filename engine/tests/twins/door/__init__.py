"""The same generated buyer shops with and without a door. It needs only Python's own library.

- `adapter`: what a shop must provide; `tutorial`: this for the tutorial's shop
- `browser`: sends her requests; `room`: waits as the waiting page does
- `files`: the drops and the rules, from a guide; `site`: the node and the door
- `faults`: lets the shop fail; `plans`: what she wants to do
- `buyer`: does it, and judges what she reads; `twins`: runs and compares both twins
"""
