"""Writes what the package for Go takes from the description: the version and the statuses."""

from model import NOTICE, Model


def files(model: Model) -> dict[str, str]:
    statuses = "".join(f'\t"{status}",\n' for status in model.statuses)
    text = f"""// {NOTICE}

package sluice

// Version is that of this package.
const Version = "{model.version}"

var statuses = []string{{
{statuses}}}
"""
    return {"go/statuses.go": text}
