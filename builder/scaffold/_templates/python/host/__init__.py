"""Connects the app with the cluster. The build generates the module wit_world from world.wit."""
