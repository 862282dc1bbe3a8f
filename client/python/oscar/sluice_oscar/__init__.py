"""Lets Sluice decide who gets the scarce products of a django-oscar shop."""
