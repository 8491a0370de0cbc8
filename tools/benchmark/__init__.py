"""Measures RaRegistry, its peers and the limits of the machine in one run."""
