#!/bin/bash
case $1 in
install)
	django-admin startproject project .
	python3 manage.py startapp journal
	cp models.py journal/
	cp urls.py project/
	echo 'from overrides import DATABASES; INSTALLED_APPS += ["journal"]; DEBUG = False; ALLOWED_HOSTS = ["127.0.0.1"]' >>project/settings.py
	python3 manage.py makemigrations journal
	python3 manage.py migrate
	;;
# A request that waits for a dead host must not block the next one.
serve) exec gunicorn --bind "127.0.0.1:$HTTP_PORT" --threads 8 project.wsgi ;;
esac
